"""Measures how stale each read of a history was.

A read's age is how long before it began the oldest write that it missed had been acknowledged.

Only writes that it certainly missed count, so an age is a lower bound. Values must be unique.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Hashable, Iterator, Sequence
from operator import attrgetter

from blackstart.history import NEVER_NS, Call
from reports.judges.checkers.promises.elements import added_by, read_by


def ages_s(form: str | None, calls: Sequence[Call]) -> list[float]:
    """The age of each read, 0 if it was fresh. Empty if the workload's reads do not show which writes they missed."""
    if form not in ("register", "collection"):
        return []
    acknowledged = sorted((call for call in calls if call.outcome == "ok"), key=attrgetter("ended_ns"))
    outdated = _overwritten if form == "register" else _incomplete
    return [max(0, read.invoked_ns - since_ns) / 1e9 for read, since_ns in outdated(acknowledged)]


def _overwritten(calls: Sequence[Call]) -> Iterator[tuple[Call, int]]:
    writes: defaultdict[Hashable, list[Call]] = defaultdict(list)
    present_ns: dict[Hashable, int] = {None: 0}
    for call in calls:
        value = call.value[1] if call.f == "cas" else call.value
        since_ns = present_ns.setdefault(value, call.ended_ns)
        if call.f == "read":
            yield call, _outdated_ns(value, since_ns, writes[call.key])
        else:
            writes[call.key].append(call)


def _outdated_ns(value: Hashable, since_ns: int, writes: Sequence[Call]) -> int:
    """The end of the first write that certainly came after a value, which was there at ``since_ns``."""
    for write in writes:
        replaces_it = write.f == "cas" and write.value[0] == value
        if replaces_it or write.invoked_ns > since_ns:
            return write.ended_ns
    return NEVER_NS


def _incomplete(calls: Sequence[Call]) -> Iterator[tuple[Call, int]]:
    added_ns: defaultdict[Hashable, dict[Hashable, int]] = defaultdict(dict)
    for call in calls:
        for key, elements in read_by(call).items():
            yield call, next((at for element, at in added_ns[key].items() if element not in elements), NEVER_NS)
        for key, element in added_by(call):
            added_ns[key][element] = call.ended_ns
