"""Cumulative error budget totals for one objective, so that the total of any period takes one subtraction.

The series is read once, and after that only its newest slices: a page can ask every second.
"""

from __future__ import annotations

import sqlite3
import statistics
from array import array
from bisect import bisect_right
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from itertools import groupby, pairwise
from operator import itemgetter
from typing import NamedTuple

from canaries.history.series import COARSE_S, block_of
from canaries.rules.objective import Objective


class Totals(NamedTuple):
    """Totals for an error budget: seconds watched and unavailable, and requests sent and failed."""

    watched_s: float
    lost_s: float
    sent: float
    failed: float


class WindowTotals:
    """Cumulative error budget totals of one zone, or of several together, at the end of each time slice."""

    def __init__(self) -> None:
        self.ends = array("d")
        self._sums = [array("d", [0.0]) for _ in Totals._fields]

    def add(self, end: float, totals: Totals) -> None:
        """Append a time slice's totals, replacing any stored for that slice and later ones."""
        while self.ends and self.ends[-1] >= end:
            for values in (self.ends, *self._sums):
                values.pop()
        self.ends.append(end)
        for sums, value in zip(self._sums, totals, strict=True):
            sums.append(sums[-1] + value)

    def between(self, begin: float, end: float) -> Totals:
        """The summed totals of the time slices that overlap the period from ``begin`` to ``end``."""
        first, last = bisect_right(self.ends, begin), bisect_right(self.ends, end + COARSE_S)
        return Totals(*(sums[last] - sums[first] for sums in self._sums))


def seconds_watched(db: sqlite3.Connection, since: float, window_s: Callable[[], float]) -> dict[float, float]:
    """Seconds monitored in each time slice that ends from ``since`` on; canaries may start or stop mid-slice.

    Where a slice's windows are no longer kept, its requests tell, held against those of its neighbours. The series
    has only the ends of windows: ``window_s`` is asked for the length of one that stands alone.
    """
    before = since - 2 * COARSE_S
    sent = dict(db.execute("SELECT end, sum(sent) FROM coarse WHERE end > ? GROUP BY end", (before,)))
    ends = [end for (end,) in db.execute("SELECT DISTINCT end FROM fine WHERE end > ? ORDER BY end", (before,))]
    gaps = [later - end for end, later in pairwise(ends)]
    exact: dict[float, float] = defaultdict(float)
    for at, end in enumerate(ends):
        exact[block_of(end)] += min(*gaps[max(0, at - 1) : at + 1] or [window_s()], COARSE_S)
    if ends and block_of(ends[0]) - COARSE_S in sent:
        del exact[block_of(ends[0])]  # some of its windows may be gone
    return {
        end: exact.get(end)
        or COARSE_S * count / max(1, count, sent.get(end - COARSE_S, 0), sent.get(end + COARSE_S, 0))
        for end, count in sent.items()
        if end >= since
    }


def slices(
    db: sqlite3.Connection, objective: Objective, since: float
) -> Iterator[tuple[float, str | None, int, float]]:
    """Yield (end, zone or None for several, requests, availability) per non-empty time slice from ``since`` on."""
    chosen = {"zone": objective.az, "op": objective.operations}
    only = "".join(f" AND {name} IN ({', '.join('?' * len(values))})" for name, values in chosen.items() if values)
    table, limits = "coarse", []
    if objective.within_ms is not None:
        table, limits = "coarse_within", [objective.within_ms]
        only += " AND ms = ?"
    apart = objective.by is not None or len(set(objective.az)) == 1
    rows = db.execute(
        f"SELECT end, {'zone' if apart else 'NULL'}, sum(sent), sum(good) FROM {table} WHERE end >= ? AND sent > 0"
        f"{only} GROUP BY end{', canary, zone' if apart else ''} ORDER BY end",
        (since, *objective.az, *objective.operations, *limits),
    )
    for end, same in groupby(rows, itemgetter(0)):
        sent: Counter[str | None] = Counter()
        seen: dict[str | None, list[float]] = defaultdict(list)
        for _, az, count, good in same:
            sent[az] += count
            seen[az].append(good / count)
        for az, shares in seen.items():
            share = statistics.median_low(shares)  # as for alarms: what the middle one of the canaries saw
            good_from = objective.time_slice_target
            yield end, az, sent[az], share if good_from is None else float(share >= good_from)
