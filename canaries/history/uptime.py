"""Reads the past availability of chosen endpoints from the canaries' SQLite series, without scanning the others'.

The series is keyed by time first. So a query steps from one stored time to the next, and looks the endpoints up at
each: 10,000 steps for 35 days, however many endpoints there are.
"""

from __future__ import annotations

import json
import math
import sqlite3
from collections import defaultdict
from collections.abc import Collection
from contextlib import closing
from pathlib import Path
from typing import Final

from canaries.config import CANARY
from canaries.history.series import COARSE_S, KEPT_S, Uptime, block_of, revision_of, timed_from

DAY_S: Final = 86400
DAYS: Final = round(KEPT_S / DAY_S)
SETTLED_S: Final = 3 * COARSE_S
"""Five minutes that ended so long ago get no more windows, unless the series is revised."""

# CROSS JOIN keeps SQLite from choosing the table as the outer loop.
_ROWS: Final = """
WITH RECURSIVE times(at) AS (
  SELECT min(end) FROM series.{table} WHERE end > :begin
  UNION ALL SELECT (SELECT min(end) FROM series.{table} WHERE end > at) FROM times WHERE at < :end)
SELECT {columns} FROM times CROSS JOIN series.{table} AS stored
WHERE at <= :end AND end = at {of_canary} AND zone IN (SELECT value FROM json_each(:names))
"""


def _rows(table: str, columns: str) -> str:
    of_canary = "" if table == "uptime" else "AND canary = :canary"
    return _ROWS.format(table=table, columns=columns, of_canary=of_canary)


_TIMED: Final = f"{_rows('uptime', 'zone, total(watched_s), total(lost_s)')} GROUP BY zone"
_COUNTED: Final = f"""
SELECT zone, count(*) * {COARSE_S}, total(1 - share) * {COARSE_S} FROM (
  {_rows("coarse", "zone, total(good) / sum(sent) AS share")} AND sent > 0 GROUP BY end, zone) GROUP BY zone
"""


def attach(db: sqlite3.Connection, path: Path, name: str = "series") -> None:
    """Let a scratch database read a file under this name."""
    db.execute(f"ATTACH ? AS {name}", [f"{path.resolve().as_uri()}?mode=ro"])


def scratch_database() -> closing[sqlite3.Connection]:
    return closing(sqlite3.connect(":memory:", uri=True, timeout=0.2))


def copy_endpoint(series: Path, name: str, now: float, scratch: sqlite3.Connection) -> None:
    """Fill a scratch database with one endpoint's tables of a series. Raises :class:`sqlite3.Error`."""
    attach(scratch, series)
    values = {"begin": now - KEPT_S, "end": block_of(now), "canary": CANARY, "names": json.dumps([name])}
    tables = ["fine", "coarse"] if timed_from(scratch) == math.inf else ["fine", "coarse", "uptime"]
    for table in tables:
        scratch.execute(f"CREATE TABLE main.{table} AS {_rows(table, 'stored.*')}", values)


class UptimeByPeriod:
    """The uptime of some endpoints in the last ``count`` periods, by default UTC days.

    After the first time, only what is new is read.
    """

    def __init__(self, series: Path, period_s: int = DAY_S, count: int = DAYS) -> None:
        self.period_s = period_s
        self.timed_from = math.inf
        """Before the five minutes that end then, only probes were counted: these are taken as watched."""
        self._series = series
        self._count = count
        self._settled: dict[str, dict[int, Uptime]] = {}
        self._settled_until = 0.0
        self._revision = 0
        self._recent: dict[str, dict[int, Uptime]] = {}

    def of(self, name: str, period: int) -> Uptime:
        """That of an endpoint in a period, which is counted from 1970."""
        settled = self._settled.get(name, {}).get(period) or Uptime()
        recent = self._recent.get(name, {}).get(period)
        if recent is None:
            return settled
        return Uptime(settled.watched_s + recent.watched_s, settled.lost_s + recent.lost_s)

    def catch_up(self, names: set[str], now: float) -> None:
        """Read what is new. Raises :class:`sqlite3.Error`, and then keeps the figures as they were."""
        first = int(now // self.period_s) - self._count + 1
        oldest, until = first * self.period_s, block_of(now) - SETTLED_S
        known = names & self._settled.keys()
        revision = revision_of(self._series)
        # The clock was set back, or late results have corrected the past.
        if until < self._settled_until or revision != self._revision:
            known = set()
        with scratch_database() as db:
            attach(db, self._series)
            self.timed_from = timed_from(db)
            settled = self._read(db, names - known, oldest, until)
            settled |= self._read(db, known, max(oldest, self._settled_until), until)
            self._recent = self._read(db, names, until, block_of(now))
        for name in known:
            for period, uptime in self._settled[name].items():
                if period >= first:
                    settled[name][period].add(uptime.watched_s, uptime.lost_s)
        self._settled, self._settled_until, self._revision = settled, until, revision

    def _read(
        self, db: sqlite3.Connection, names: Collection[str], begin: float, end: float
    ) -> dict[str, dict[int, Uptime]]:
        uptimes: dict[str, dict[int, Uptime]] = {name: defaultdict(Uptime) for name in names}
        counted_until, length_s = self.timed_from - COARSE_S, self.period_s
        chosen = {"canary": CANARY, "names": json.dumps(list(names))}
        for query, since, until in (
            (_COUNTED, begin, min(end, counted_until)),
            (_TIMED, max(begin, counted_until), end),
        ):
            if not names or since >= until:
                continue
            # Period by period, so that SQLite has little to sort.
            for period in range(int(since // length_s), int(until // length_s) + 1):
                times = {"begin": max(since, period * length_s), "end": min(until, (period + 1) * length_s)}
                for name, watched_s, lost_s in db.execute(query, times | chosen):
                    uptimes[name][period].add(watched_s, lost_s)
        return uptimes
