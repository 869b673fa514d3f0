"""Cumulative error budget totals for one objective, so that the total of any period takes one subtraction.

The series is read once, and after that only its newest slices: a page can ask every second.
"""

from __future__ import annotations

import math
import sqlite3
import statistics
from array import array
from bisect import bisect_right
from collections import Counter, defaultdict
from collections.abc import Iterator
from itertools import groupby, pairwise
from operator import itemgetter
from typing import NamedTuple

from canaries.history.series import COARSE_S, block_of, timed_from
from canaries.rules.objective import Objective
from canaries.sources.counts import CANARIES, RESULTS, Labels, Selection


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


def seconds_watched(db: sqlite3.Connection, since: float, window_s: float) -> dict[float, float]:
    """Seconds monitored in each time slice that ends from ``since`` on; canaries may start or stop mid-slice.

    Where a slice's windows are no longer kept, its requests tell, held against those of its neighbours. The series
    has only the ends of windows: ``window_s`` is the length of one that stands alone. A long one is in one slice.
    """
    longest_s = max(COARSE_S, window_s)
    before = since - 2 * longest_s
    sent = dict(db.execute("SELECT end, sum(sent) FROM coarse WHERE end > ? GROUP BY end", (before,)))
    ends = [end for (end,) in db.execute("SELECT DISTINCT end FROM fine WHERE end > ? ORDER BY end", (before,))]
    gaps = [later - end for end, later in pairwise(ends)]
    exact: dict[float, float] = defaultdict(float)
    for at, end in enumerate(ends):
        exact[block_of(end)] += min(*gaps[max(0, at - 1) : at + 1] or [window_s], longest_s)
    if ends and block_of(ends[0]) - COARSE_S in sent:
        del exact[block_of(ends[0])]  # some of its windows may be gone
    return {
        end: exact.get(end)
        or longest_s * count / max(1, count, sent.get(end - COARSE_S, 0), sent.get(end + COARSE_S, 0))
        for end, count in sent.items()
        if end >= since
    }


Slice = tuple[float, str | None, Totals]
"""Its end, its zone or group (None for several together), and its totals."""


def is_apart(objective: Objective) -> bool:
    """Whether an objective has a budget for each zone, endpoint or group."""
    return bool(objective.by) or (len(set(objective.az)) == 1 and objective.selection is None)


def slices(db: sqlite3.Connection, objective: Objective, since: float, watched: dict[float, float]) -> Iterator[Slice]:
    """Yield the non-empty time slices of a series from ``since`` on, in order.

    Endpoints have their uptime. Elsewhere, a share of probes stands for the time that was ``watched``.
    """
    is_of_all_probes = not objective.operations and objective.within is None
    first_timed = timed_from(db) if is_of_all_probes and objective.budgeting_method != "Occurrences" else math.inf
    for end, az, sent, share in _shares(db, objective, since, first_timed):
        yield end, az, _totals(objective, watched[end], sent, share)
    if first_timed < math.inf:
        only = f" AND zone IN ({', '.join('?' * len(objective.az))})" if objective.az else ""
        # Several endpoints together are watched for as long as the one that was watched longest.
        rows = db.execute(
            f"SELECT end, {'zone' if is_apart(objective) else 'NULL'}, max(watched_s), total(lost_s) / total(watched_s)"
            f" FROM uptime WHERE end >= ?{only} GROUP BY 1, 2 ORDER BY end",
            (since, *objective.az),
        )
        for end, az, watched_s, lost in rows:
            yield end, az, _totals(objective, watched_s, 0, 1 - lost)


def source_slices(db: sqlite3.Connection, objective: Objective, selection: Selection, since: float) -> Iterator[Slice]:
    """The same from a store of sources. The requests to the canaries' tables are no customer's."""
    columns = ", ".join(f'"{name}"' for name in Labels._fields)
    labelled = db.execute(
        f"SELECT id, source, {columns} FROM labels WHERE source IN (?, ?)", (selection.source, CANARIES)
    )
    known = [(number, source, Labels(*values)) for number, source, *values in labelled]
    canary_tables = {labels.table for _, source, labels in known if source == CANARIES} - {""}
    groups = {
        number: " ".join(dict.fromkeys(selection.group_of(labels).values())) or None
        for number, source, labels in known
        if source == selection.source and selection.takes(labels) and labels.table not in canary_tables
    }
    watched = dict(
        db.execute("SELECT end, seconds FROM watched WHERE end >= ? AND source = ?", (since, selection.source))
    )
    rows = db.execute(f"SELECT end, id, {' + '.join(RESULTS)}, server_error FROM requests WHERE end >= ?", (since,))
    for end, same in groupby(rows, itemgetter(0)):
        sent: dict[str | None, float] = defaultdict(float)
        failed: dict[str | None, float] = defaultdict(float)
        for _, number, count, errors in same:
            if number in groups and (groups[number] or not selection.by):
                sent[groups[number]] += count
                failed[groups[number]] += errors
        for group, count in sent.items():
            yield end, group, _totals(objective, watched.get(end, COARSE_S), count, 1 - failed[group] / count)


def _totals(objective: Objective, watched_s: float, sent: float, share: float) -> Totals:
    good_from = objective.time_slice_target
    lost = 1 - share if good_from is None else float(share < good_from)
    return Totals(watched_s, lost * watched_s, sent, lost * sent)


def _shares(
    db: sqlite3.Connection, objective: Objective, since: float, before: float
) -> Iterator[tuple[float, str | None, int, float]]:
    """Yield (end, zone or None for several, probes, availability) per non-empty time slice."""
    chosen = {"zone": objective.az, "op": objective.operations}
    only = "".join(f" AND {name} IN ({', '.join('?' * len(values))})" for name, values in chosen.items() if values)
    table, limits = "coarse", []
    if objective.within_ms is not None:
        table, limits = "coarse_within", [objective.within_ms]
        only += " AND ms = ?"
    apart = is_apart(objective)
    rows = db.execute(
        f"SELECT end, {'zone' if apart else 'NULL'}, sum(sent), sum(good) FROM {table}"
        f" WHERE end >= ? AND end < ? AND sent > 0{only} GROUP BY end{', canary, zone' if apart else ''} ORDER BY end",
        (since, before, *objective.az, *objective.operations, *limits),
    )
    for end, same in groupby(rows, itemgetter(0)):
        sent: Counter[str | None] = Counter()
        seen: dict[str | None, list[float]] = defaultdict(list)
        for _, az, count, good in same:
            sent[az] += count
            seen[az].append(good / count)
        for az, shares in seen.items():
            # As for alarms: what the middle one of the canaries saw.
            yield end, az, sent[az], statistics.median_low(shares)
