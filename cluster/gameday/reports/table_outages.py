"""Finds the times in which a table of a locustfile took no write. Pure.

Its requests name their table but no key, so a table counts as a whole. Its users write when they like, so a time
without writes is an outage only while requests fail or wait.
"""

from __future__ import annotations

import math
from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from itertools import pairwise
from typing import NamedTuple

from blackstart.history import NEVER_NS
from reports.judges.metrics import SLOW_S
from reports.rundir import Operation, locust

THINKING_S = 1.0
"""A write that succeeds within this time of the last failure marks the end of the outage."""
PAUSES = 2
"""Writes that stay away for so many of their longest usual pauses have stopped."""


class TableOutage(NamedTuple):
    """In seconds of the run. If it has not ``ended``, ``end_s`` is when its last request was sent."""

    begin_s: float
    end_s: float
    ended: bool


class _Trouble(NamedTuple):
    """A request that failed, or a write that was slow."""

    sent_s: float
    answered_s: float
    is_write: bool


def table_outages(load: Iterable[Operation], start_ns: int) -> dict[str, list[TableOutage]]:
    """By the name of each table that a locustfile has tried to write to."""
    requests: defaultdict[str, list[Operation]] = defaultdict(list)
    for operation in load:
        if locust.is_its_table(operation.table):
            requests[locust.named_in(operation.table)].append(operation)
    written = {table: own for table, own in requests.items() if any(map(locust.is_write, own))}
    return {table: list(_outages(own, start_ns)) for table, own in sorted(written.items())}


def _outages(requests: Sequence[Operation], start_ns: int) -> Iterator[TableOutage]:
    good_s = sorted((it.ended_ns - start_ns) / 1e9 for it in requests if locust.is_write(it) and it.outcome == "ok")
    pauses = list(pairwise([-math.inf, *good_s, math.inf]))
    troubles: defaultdict[int, list[_Trouble]] = defaultdict(list)
    for trouble in _troubles(requests, start_ns):
        troubles[bisect_right(good_s, trouble.sent_s)].append(trouble)
    usual = [end - begin for at, (begin, end) in enumerate(pauses) if at not in troubles and end - begin < math.inf]
    unusual_s = PAUSES * max(usual, default=math.inf)
    for at, own in sorted(troubles.items()):
        before_s, after_s = pauses[at]
        if not _have_reads_stopped_writes(own, before_s, unusual_s):
            own = [trouble for trouble in own if trouble.is_write]
        outage = _outage(own, after_s) if own else None
        if outage is not None and outage.end_s - outage.begin_s >= SLOW_S:
            yield outage


def _troubles(requests: Iterable[Operation], start_ns: int) -> Iterator[_Trouble]:
    for request in requests:
        sent_s = (request.intended_ns - start_ns) / 1e9
        answered_s = sent_s if request.answered_ns == NEVER_NS else (request.answered_ns - start_ns) / 1e9
        is_write = locust.is_write(request)
        if request.outcome != "ok" or (is_write and answered_s - sent_s >= SLOW_S):
            yield _Trouble(sent_s, answered_s, is_write)


def _have_reads_stopped_writes(troubles: Sequence[_Trouble], last_write_s: float, unusual_s: float) -> bool:
    """A task that reads first never comes to its write. That shows if regular writes end when the failures begin."""
    begin_s = min(trouble.sent_s for trouble in troubles)
    end_s = max(trouble.answered_s for trouble in troubles)
    return begin_s - last_write_s <= unusual_s < end_s - begin_s


def _outage(troubles: Sequence[_Trouble], next_write_s: float) -> TableOutage:
    begin_s = min(trouble.sent_s for trouble in troubles)
    if next_write_s == math.inf:
        return TableOutage(begin_s, max(trouble.sent_s for trouble in troubles), ended=False)
    last_s = max(trouble.answered_s for trouble in troubles)
    return TableOutage(begin_s, next_write_s if next_write_s - last_s <= THINKING_S else last_s, ended=True)
