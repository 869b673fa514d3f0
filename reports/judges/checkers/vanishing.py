"""Finds between which two reads a lost write vanished, and the faults in between. Pure.

The fault during which a write was sent says nothing: a power cut may lose it long afterwards.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Sequence
from operator import attrgetter
from typing import NamedTuple

from blackstart._shared.phrases import shortened
from reports.judges.checkers.promises.losses import is_current
from reports.judges.checkers.promises.strikes import Strike
from reports.rundir.history import CHANGE, QUERY, READS, SWEEP_PAST_CACHES, WRITES, Operation
from reports.rundir.records import Promises

_invoked = attrgetter("invoked_ns")


class Vanishing(NamedTuple):
    """A lost write, the last read that showed it, and the first after that which lacked it."""

    write: Operation
    last_seen: Operation | None
    miss: Operation | None

    @property
    def since_ns(self) -> int:
        return (self.last_seen or self.write).invoked_ns


def of_item(write: Operation, on_item: Sequence[Operation], promises: Promises | None) -> Vanishing:
    """For a write that replaces an item. ``on_item`` are the item's operations, in the order in which they began."""
    later = [operation for operation in on_item if _had_to_show(write, operation, promises)]
    sightings = [read for read in later if write.value is not None and read.observed == write.value]
    last_seen = max(sightings, key=_invoked, default=None)
    writers = defaultdict(list)
    for other in on_item:
        if other.op in WRITES and other.outcome != "fail" and other.ended_ns >= write.invoked_ns:
            writers[other.value].append(other)
    for read in later:
        if last_seen is not None and read.invoked_ns < last_seen.ended_ns:
            continue
        # A write that may have followed this one explains what was read, without any loss.
        is_explained = any(other.invoked_ns <= read.ended_ns for other in writers.get(read.observed, ()))
        if write.op in WRITES and not is_explained:
            return Vanishing(write, last_seen, read)
    return Vanishing(write, last_seen, next((read for read in later if read.is_final), None))


def _had_to_show(write: Operation, operation: Operation, promises: Promises | None) -> bool:
    if operation.invoked_ns < write.ended_ns or operation.op == "eget" or not operation.observes:
        return False
    return promises is None or operation.op not in READS or is_current(operation, promises)


def of_value(write: Operation, on_value: Iterable[Operation], within_s: float) -> Vanishing:
    """For the write of a journey or a locustfile, which had ``within_s`` to show."""
    reads = [read for read in on_value if read.op != CHANGE and read.outcome == "ok"]
    last_seen = max((read for read in reads if read.observed != "0"), key=_invoked, default=None)
    since_ns = write.ended_ns + round(within_s * 1e9) if last_seen is None else last_seen.ended_ns
    # A list may show only some of the values, so its silence says nothing.
    miss = min((read for read in reads if read.op != QUERY and read.invoked_ns >= since_ns), key=_invoked, default=None)
    if last_seen and miss and is_past_caches(miss) and not is_past_caches(last_seen):
        last_seen = None  # a cache may have shown it long after it was lost
    return Vanishing(write, last_seen, miss)


def is_past_caches(operation: Operation) -> bool:
    return operation.writer.startswith(SWEEP_PAST_CACHES)


def faults_between(vanishing: Vanishing, strikes: Iterable[Strike]) -> list[Strike]:
    begun = [it for it in strikes if vanishing.miss is None or it.began_ns <= vanishing.miss.ended_ns]
    return [strike for strike in begun if strike.healed_ns >= vanishing.since_ns]


def blame(vanishing: Vanishing, strikes: Sequence[Strike]) -> str:
    """Such as ``with 'cut' and 'blackout' in between``."""
    if between := faults_between(vanishing, strikes):
        return f"with {shortened([repr(strike.name) for strike in between])} in between"
    if earlier := [strike for strike in strikes if strike.began_ns < vanishing.since_ns]:
        return f"with no fault in between, after {earlier[-1].name!r}"
    return "before any fault" if strikes else "without any fault"


def period(vanishings: Sequence[Vanishing], start_ns: int) -> str:
    """The time within which all of them vanished: ``between a read at 3.1 s and one at 9.0 s``."""

    def at(moment_ns: int) -> str:
        return f"at {max(0, moment_ns - start_ns) / 1e9:.1f} s"

    first = min(vanishings, key=attrgetter("since_ns"))
    since = f"{'a read' if first.last_seen else 'a write'} {at(first.since_ns)}"
    misses_ns = [vanishing.miss.ended_ns for vanishing in vanishings if vanishing.miss is not None]
    if len(misses_ns) < len(vanishings):
        return f"between {since} and the end"
    return f"between {since} and {'one' if first.last_seen else 'a read'} {at(max(misses_ns))}"
