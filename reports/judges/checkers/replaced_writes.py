"""Reads the history of a journey whose writes replace one value, so that each can be judged like any other. Pure.

Only the last acknowledged write must be there at the end. For every earlier one, the reads before its replacement are
final. A write that got no answer may take effect at any time, but only once: if a read shows such a value in place of
the acknowledged one, that is no miss, unless the value had been there before the acknowledged write was sent.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from reports.rundir.history import Operation


class ValueHistory(NamedTuple):
    """A write, and all operations on its value in the order of their invocation."""

    write: Operation
    operations: Sequence[Operation]
    is_replaced: bool = False


def with_replacements(histories: Sequence[ValueHistory]) -> Iterator[ValueHistory]:
    """The histories of one journey's values, without the misses that another write explains."""
    acknowledged = [history.write for history in histories if history.write.outcome == "ok"]
    latest_ns = max((write.invoked_ns for write in acknowledged), default=0)
    first_seen_ns = _first_sightings_of_unanswered(histories)
    for write, operations, _ in histories:
        kept = []
        for operation in operations:
            is_explained = first_seen_ns.get(operation.invoked_ns, 0) > write.invoked_ns
            if not (operation.observed == "0" and is_explained):
                kept.append(operation)
        is_replaced = write.invoked_ns < latest_ns or len(kept) < len(operations)
        yield ValueHistory(write, kept, is_replaced and write.outcome == "ok")


def _first_sightings_of_unanswered(histories: Sequence[ValueHistory]) -> dict[int, int]:
    """By the time of each read that has shown an unanswered write, when that write was first seen."""
    first_seen_ns = {}
    for write, operations, _ in histories:
        if write.outcome == "ok":
            continue
        sightings = [operation for operation in operations if operation is not write and operation.observed == "1"]
        for sighting in sightings:
            first_seen_ns[sighting.invoked_ns] = sightings[0].invoked_ns
    return first_seen_ns
