"""Reads the past availability of chosen endpoints from the canaries' SQLite series, without scanning the others'.

The series is keyed by time first. So a query steps from one stored time to the next, and looks the endpoints up at
each: 10,000 steps for 35 days, however many endpoints there are.
"""

from __future__ import annotations

import json
import sqlite3
from collections import defaultdict
from collections.abc import Collection
from contextlib import closing
from pathlib import Path
from typing import Final

from canaries.alarms.availability import Count
from canaries.config import CANARY
from canaries.history.series import COARSE_S, KEPT_S, block_of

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
WHERE at <= :end AND end = at AND canary = :canary AND zone IN (SELECT value FROM json_each(:names))
"""


def attach(db: sqlite3.Connection, path: Path, name: str = "series") -> None:
    """Let a scratch database read a file under this name."""
    db.execute(f"ATTACH ? AS {name}", [f"{path.resolve().as_uri()}?mode=ro"])


def scratch_database() -> closing[sqlite3.Connection]:
    return closing(sqlite3.connect(":memory:", uri=True, timeout=0.2))


def copy_endpoint(series: Path, name: str, now: float, scratch: sqlite3.Connection) -> None:
    """Fill a scratch database with one endpoint's tables ``fine`` and ``coarse``. Raises :class:`sqlite3.Error`."""
    attach(scratch, series)
    values = {"begin": now - KEPT_S, "end": block_of(now), "canary": CANARY, "names": json.dumps([name])}
    for table in ("fine", "coarse"):
        scratch.execute(f"CREATE TABLE main.{table} AS {_ROWS.format(table=table, columns='stored.*')}", values)


class DailyUptime:
    """The probe counts of some endpoints by UTC day. After the first time, only the newest periods are read."""

    def __init__(self, series: Path) -> None:
        self._series = series
        self._settled: dict[str, dict[int, Count]] = {}
        self._settled_until = 0.0
        self._recent: dict[str, dict[int, Count]] = {}

    def count(self, name: str, day: int) -> Count:
        """The probes of an endpoint on a day, which is counted from 1970."""
        settled = self._settled.get(name, {}).get(day) or Count()
        recent = self._recent.get(name, {}).get(day) or Count()
        return Count(settled.sent + recent.sent, settled.good + recent.good)

    def catch_up(self, names: set[str], now: float) -> None:
        """Read what is new. Raises :class:`sqlite3.Error`, and then keeps the counts as they were."""
        first_day = int(now // DAY_S) - DAYS + 1
        oldest, until = first_day * DAY_S, block_of(now) - SETTLED_S
        known = names & self._settled.keys()
        if until < self._settled_until:  # the clock was set back
            known = set()
        with scratch_database() as db:
            attach(db, self._series)
            settled = self._read(db, names - known, oldest, until)
            settled |= self._read(db, known, max(oldest, self._settled_until), until)
            self._recent = self._read(db, names, until, block_of(now))
        for name in known:
            for day, count in self._settled[name].items():
                if day >= first_day:
                    settled[name][day].sent += count.sent
                    settled[name][day].good += count.good
        self._settled, self._settled_until = settled, until

    def _read(
        self, db: sqlite3.Connection, names: Collection[str], begin: float, end: float
    ) -> dict[str, dict[int, Count]]:
        if not names:
            return {}
        counts: dict[str, dict[int, Count]] = {name: defaultdict(Count) for name in names}
        query = _ROWS.format(table="coarse", columns="zone, sum(sent), sum(good)")
        # Day by day, so that SQLite has little to sort.
        for day in range(int(begin // DAY_S), int(end // DAY_S) + 1):
            period = {"begin": max(begin, day * DAY_S), "end": min(end, (day + 1) * DAY_S)}
            rows = db.execute(f"{query} GROUP BY zone", {**period, "canary": CANARY, "names": json.dumps(list(names))})
            for name, sent, good in rows:
                counts[name][day] = Count(sent, good)
        return counts
