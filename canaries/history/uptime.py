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
from canaries.history.series import COARSE_S, KEPT_S, Uptime, block_of, timed_from

DAY_S: Final = 86400
DAYS: Final = round(KEPT_S / DAY_S)
SETTLED_S: Final = 3 * COARSE_S
"""A period that ended so long ago gets no more windows."""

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


class DailyUptime:
    """The uptime of some endpoints by UTC day. After the first time, only the newest periods are read."""

    def __init__(self, series: Path) -> None:
        self.timed_from = math.inf
        """Before the five minutes that end then, only probes were counted: each period is taken as watched."""
        self._series = series
        self._settled: dict[str, dict[int, Uptime]] = {}
        self._settled_until = 0.0
        self._recent: dict[str, dict[int, Uptime]] = {}

    def of(self, name: str, day: int) -> Uptime:
        """That of an endpoint on a day, which is counted from 1970."""
        settled = self._settled.get(name, {}).get(day) or Uptime()
        recent = self._recent.get(name, {}).get(day) or Uptime()
        return Uptime(settled.watched_s + recent.watched_s, settled.lost_s + recent.lost_s)

    def catch_up(self, names: set[str], now: float) -> None:
        """Read what is new. Raises :class:`sqlite3.Error`, and then keeps the figures as they were."""
        first_day = int(now // DAY_S) - DAYS + 1
        oldest, until = first_day * DAY_S, block_of(now) - SETTLED_S
        known = names & self._settled.keys()
        if until < self._settled_until:  # the clock was set back
            known = set()
        with scratch_database() as db:
            attach(db, self._series)
            self.timed_from = timed_from(db)
            settled = self._read(db, names - known, oldest, until)
            settled |= self._read(db, known, max(oldest, self._settled_until), until)
            self._recent = self._read(db, names, until, block_of(now))
        for name in known:
            for day, uptime in self._settled[name].items():
                if day >= first_day:
                    settled[name][day].add(uptime.watched_s, uptime.lost_s)
        self._settled, self._settled_until = settled, until

    def _read(
        self, db: sqlite3.Connection, names: Collection[str], begin: float, end: float
    ) -> dict[str, dict[int, Uptime]]:
        uptimes: dict[str, dict[int, Uptime]] = {name: defaultdict(Uptime) for name in names}
        counted_until = self.timed_from - COARSE_S
        chosen = {"canary": CANARY, "names": json.dumps(list(names))}
        for query, since, until in (
            (_COUNTED, begin, min(end, counted_until)),
            (_TIMED, max(begin, counted_until), end),
        ):
            if not names or since >= until:
                continue
            # Day by day, so that SQLite has little to sort.
            for day in range(int(since // DAY_S), int(until // DAY_S) + 1):
                period = {"begin": max(since, day * DAY_S), "end": min(until, (day + 1) * DAY_S)}
                for name, watched_s, lost_s in db.execute(query, period | chosen):
                    uptimes[name][day].add(watched_s, lost_s)
        return uptimes
