"""Stores the per-window probe counts of long-running canaries in a SQLite database of bounded size.

Windows are kept as they were judged for :data:`FINE_S`, and added up over :data:`COARSE_S` each for :data:`KEPT_S`
(percentiles cannot be added: the worst window's stands for all); what is older goes. Write-ahead mode: whoever shows
the series reads while the canaries write. One process writes.

Age is counted in stored windows, not by the clock: one that is set a year ahead by mistake would wipe out the month.
"""

from __future__ import annotations

import math
import re
import sqlite3
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any, Final, NamedTuple

from canaries.alarms.availability import Timed, Window
from canaries.history.questions import KEPT_LABELS, OfSeries, labelled_in, logged_window_s, read_measures
from canaries.history.sums import Keeper, Question, ends_of
from canaries.model.catalog import Catalog, read_catalog
from canaries.model.timing import COARSE_S, block_of
from reports.judges.metrics import percentile

FINE_S: Final = 12 * 3600.0
KEPT_S: Final = 35 * 86400.0
BLOCKS_KEPT: Final = round(KEPT_S / COARSE_S)

SOURCES: Final = "sources.sqlite"
TABLES: Final = ("fine", "coarse")
SCHEMA: Final = """
CREATE TABLE IF NOT EXISTS {name} (
  end REAL NOT NULL, canary TEXT NOT NULL, zone TEXT NOT NULL, op TEXT NOT NULL,
  sent INTEGER NOT NULL, good INTEGER NOT NULL, p50_ms REAL, p99_ms REAL,
  PRIMARY KEY (end, canary, zone, op)) WITHOUT ROWID
"""
ADD: Final = """
INSERT INTO {name} VALUES (?, ?, ?, ?, ?, ?, ?, ?) ON CONFLICT DO UPDATE SET
  sent = sent + excluded.sent, good = good + excluded.good,
  p50_ms = max(coalesce(p50_ms, 0), coalesce(excluded.p50_ms, 0)),
  p99_ms = max(coalesce(p99_ms, 0), coalesce(excluded.p99_ms, 0))
"""
TIMED_SCHEMA: Final = """
CREATE TABLE IF NOT EXISTS {name}_within (
  end REAL NOT NULL, ms REAL NOT NULL, canary TEXT NOT NULL, zone TEXT NOT NULL, op TEXT NOT NULL,
  sent INTEGER NOT NULL, good INTEGER NOT NULL,
  PRIMARY KEY (end, ms, canary, zone, op)) WITHOUT ROWID
"""
"""The same counts for each limit of latency that a rule or an objective has: good is what took at most ``ms``."""
ADD_TIMED: Final = """
INSERT INTO {name}_within VALUES (?, ?, ?, ?, ?, ?, ?) ON CONFLICT DO UPDATE SET
  sent = sent + excluded.sent, good = good + excluded.good
"""
UPTIME_SCHEMA: Final = """
CREATE TABLE IF NOT EXISTS uptime (
  end REAL NOT NULL, zone TEXT NOT NULL, watched_s REAL NOT NULL, lost_s REAL NOT NULL,
  PRIMARY KEY (end, zone)) WITHOUT ROWID
"""
"""Of endpoints, for each five minutes. Before its first row, and for a cluster's zones, there are only counts."""
_NEWEST: Final = "SELECT end FROM coarse WHERE end <= ? ORDER BY end DESC LIMIT 1"
ADD_UPTIME: Final = """
INSERT INTO uptime VALUES (?, ?, ?, ?) ON CONFLICT DO UPDATE SET
  watched_s = watched_s + excluded.watched_s, lost_s = lost_s + excluded.lost_s
"""


@dataclass(slots=True)
class Uptime:
    """The seconds for which something was watched, and those of them for which it was unavailable."""

    watched_s: float = 0.0
    lost_s: float = 0.0

    def add(self, watched_s: float, lost_s: float) -> None:
        self.watched_s += watched_s
        self.lost_s += lost_s

    @property
    def share(self) -> float | None:
        return max(0.0, 1 - self.lost_s / self.watched_s) if self.watched_s else None


class StoredStretch(NamedTuple):
    """The probe counts of one zone's endpoint over a period that ended at ``end`` (Unix seconds)."""

    end: float
    zone: str
    sent: int
    good: int


class Database:
    """A SQLite file that one process writes. If a full disk keeps it from being opened, each use tries again."""

    def __init__(self, path: Path, schema: str) -> None:
        self.path = path
        self._schema = schema
        with suppress(sqlite3.OperationalError):
            self._db = self._open()

    @cached_property
    def _db(self) -> sqlite3.Connection:
        return self._open()

    def _open(self) -> sqlite3.Connection:
        db = open_to_write(self.path)
        self._migrate(db)
        db.executescript(self._schema)
        return db

    def _migrate(self, db: sqlite3.Connection) -> None:
        """Bring the tables of an earlier release up to date, if the file has any."""

    def _transaction(self) -> sqlite3.Connection:
        self._db.execute("BEGIN")
        return self._db

    def _take_over(self, earlier: Path, name: str, statements: Sequence[tuple[str, str]]) -> None:
        """Add the rows of another file, once for each ``name``. Each statement comes with the table that it reads."""
        self._db.execute("CREATE TABLE IF NOT EXISTS taken_over (name TEXT PRIMARY KEY)")
        if self._db.execute("SELECT 1 FROM taken_over WHERE name = ?", [name]).fetchone():
            return
        if select(earlier, "PRAGMA quick_check") != [("ok",)]:
            return
        tables = {table for (table,) in select(earlier, "SELECT name FROM sqlite_master")}
        self._db.execute("ATTACH ? AS earlier", [str(earlier)])
        try:
            with self._transaction() as db:
                db.execute("INSERT INTO main.taken_over VALUES (?)", [name])
                for table, statement in statements:
                    if table in tables:
                        db.execute(statement)
        finally:
            self._db.execute("DETACH earlier")

    def close(self) -> None:
        """Close the file; idempotent. A write that has waited for room opens it again."""
        if db := vars(self).pop("_db", None):
            db.close()


class Series(Database):
    """Stores the canaries' windows in a SQLite database of bounded size. ``wall`` returns Unix seconds."""

    def __init__(self, path: Path, wall: Callable[[], float] = time.time) -> None:
        counts = [text.format(name=name) for text in (SCHEMA, TIMED_SCHEMA) for name in TABLES]
        super().__init__(path, ";".join([*counts, UPTIME_SCHEMA]))
        self._wall = wall
        self._pruned = 0.0
        self._sums = Keeper(["coarse", "coarse_within", "uptime"], self._questions)
        self._counted_until = 0.0
        """The end of the last five minutes that an earlier release has begun. They keep going by counts."""
        if not select(path, "SELECT 1 FROM uptime LIMIT 1"):
            self._counted_until = max([0.0, *(end for (end,) in select(path, _NEWEST, block_of(wall())))])

    def add_uptime(self, uptimes: Mapping[tuple[float, str], Uptime]) -> None:
        """Add seconds of uptime, by the end of their five minutes and by endpoint."""
        rows = [(*key, one.watched_s, one.lost_s) for key, one in uptimes.items() if key[0] > self._counted_until]
        with self._transaction() as db:
            db.executemany(ADD_UPTIME, rows)
        self._sums.work(db, block_of(self._wall()))

    def replace_uptime(self, block: float, uptimes: Mapping[str, Uptime]) -> None:
        """Set the uptime of five minutes."""
        rows = {(block, name, one.watched_s, one.lost_s) for name, one in uptimes.items()}
        with self._transaction() as db:
            if rows == set(db.execute("SELECT * FROM uptime WHERE end = ?", [block])) or block <= self._counted_until:
                return
            db.execute("DELETE FROM uptime WHERE end = ?", [block])
            db.executemany(ADD_UPTIME, rows)
        self._sums.work(db, block_of(self._wall()))

    def add(self, window: Window, end_wall: float) -> None:
        """Store an evaluated window's probe counts and latencies. ``end_wall`` is its end, in Unix seconds."""
        block = block_of(end_wall)
        with self._transaction():
            for (canary, zone, op), cell in sorted(window.cells.items()):
                row = (canary, zone, op, cell.sent, cell.good, percentile(cell.times_ms, 0.5), slow(cell))
                self._db.execute(ADD.format(name="fine"), (round(end_wall, 3), *row))
                self._db.execute(ADD.format(name="coarse"), (block, *row))
            for limit_ms, timed in window.by_limit.items():
                for place, cell in timed.cells.items():
                    counts = (limit_ms, *place, cell.sent, cell.good)
                    self._db.execute(ADD_TIMED.format(name="fine"), (round(end_wall, 3), *counts))
                    self._db.execute(ADD_TIMED.format(name="coarse"), (block, *counts))
            if block != self._pruned:
                self._pruned = block
                self._prune("fine", math.ceil(FINE_S / (window.end_s - window.begin_s)))
                self._prune("coarse", BLOCKS_KEPT)
                keep_newest(self._db, "uptime", BLOCKS_KEPT)
        self._sums.work(self._db, block_of(self._wall()))

    def _remember_jobs(self) -> None:
        self._db.execute("CREATE TABLE IF NOT EXISTS jobs (name TEXT PRIMARY KEY)")
        for entry in (read_catalog(self.path.parent) or Catalog()).endpoints:
            change = "INSERT OR IGNORE INTO jobs VALUES (?)" if entry.is_job else "DELETE FROM jobs WHERE name = ?"
            self._db.execute(change, [entry.name])

    def _questions(self) -> list[Question]:
        directory = self.path.parent
        self._remember_jobs()
        series = OfSeries(self._db, logged_window_s(directory.parent), read_jobs(self.path))
        measures = [measure for measure in read_measures(directory) if not measure.selection]
        asked = [question for measure in measures for question in series.of_measure(measure)] + series.of_each()
        with suppress(sqlite3.Error), reading(directory / SOURCES) as sources:
            labelled = labelled_in(sources)
            asked += [one for label in KEPT_LABELS for one in series.of_labels(labelled, [label])[0]]
        return asked

    @property
    def oldest(self) -> float:
        """A time before all its windows, in Unix seconds."""
        ((end,),) = self._db.execute("SELECT coalesce(min(end), 0) FROM coarse")
        return float(end) - FINE_S

    @property
    def watched_until(self) -> float | None:
        """A time up to which endpoints have certainly been watched; None if no uptime is stored."""
        query = "SELECT end - ? + watched_s FROM uptime WHERE end <= ? ORDER BY end DESC, watched_s DESC LIMIT 1"
        newest = block_of(self._wall())  # later rows are of a clock that was ahead
        return next((float(until) for (until,) in select(self.path, query, COARSE_S, newest)), None)

    def _prune(self, name: str, windows: int) -> None:
        keep_newest(self._db, name, windows)
        self._db.execute(f"DELETE FROM {name}_within WHERE end < (SELECT min(end) FROM {name})")

    def since(self, start: float, length_s: float) -> list[Window]:
        """Read the stored windows that ended after ``start`` (Unix seconds), oldest first, omitting empty ones.

        What is too old to be kept window by window comes as longer ones.
        """
        fine, now = max(start, self._wall() - FINE_S), block_of(self._wall())
        try:
            return [*self._windows("coarse", start, fine, COARSE_S), *self._windows("fine", fine, now, length_s)]
        except sqlite3.OperationalError:
            return []  # on a full disk, alarms begin without their past

    def _windows(self, name: str, start: float, end: float, length_s: float) -> list[Window]:
        windows: dict[float, Window] = {}
        rows = self._db.execute(
            f"SELECT end, canary, zone, op, sent, good FROM {name} WHERE end > ? AND end <= ? ORDER BY end",
            (start, end),
        )
        for ended, canary, zone, op, sent, good in rows:
            windows.setdefault(ended, Window(ended - length_s, ended)).put((canary, zone, op), sent, good)
        rows = self._db.execute(f"SELECT * FROM {name}_within WHERE end > ? AND end <= ?", (start, end))
        for ended, limit_ms, canary, zone, op, sent, good in rows:
            timed = windows[ended].by_limit.setdefault(limit_ms, Window(ended - length_s, ended))
            timed.put((canary, zone, op), sent, good)
        return list(windows.values())

    def take_over(self, earlier: Path, name: str) -> None:
        """Add the windows of another series, unless those of this ``name`` have been added."""
        statements = [("uptime", selecting(ADD_UPTIME, "* FROM earlier.uptime"))]
        for table in TABLES:
            for source, statement in ((table, ADD), (f"{table}_within", ADD_TIMED)):
                statements.append((source, selecting(statement.format(name=table), f"* FROM earlier.{source}")))
        self._take_over(earlier, name, statements)


def selecting(insert: str, rows: str) -> str:
    """An INSERT with a SELECT in the place of its VALUES."""
    return re.sub(r"VALUES \(.*?\)", f"SELECT {rows} WHERE true", insert)


def slow(cell: Timed) -> float | None:
    """The 99th percentile latency of a cell's correct answers, in milliseconds."""
    return percentile(cell.times_ms, 0.99)


def read_days(path: Path, since_wall: float) -> list[StoredStretch]:
    """Read each zone's probe counts per :data:`COARSE_S` period, oldest first; empty if the database is unreadable."""
    query = "SELECT end, zone, sum(sent), sum(good) FROM coarse WHERE end > ? AND end <= ? GROUP BY 1, 2 ORDER BY 1, 2"
    return [StoredStretch(*row) for row in select(path, query, since_wall, block_of(time.time()))]


def open_to_write(path: Path) -> sqlite3.Connection:
    """Open or create a SQLite database for writing, in WAL mode so that others can read it concurrently."""
    path.parent.mkdir(parents=True, exist_ok=True)
    # The thread that looks is not the one that opened; there is only ever one at a time.
    db = sqlite3.connect(path, isolation_level=None, check_same_thread=False)
    db.executescript("PRAGMA journal_mode=WAL; PRAGMA synchronous=NORMAL; PRAGMA journal_size_limit=4194304")
    return db


def copy_database(source: Path, target: Path) -> None:
    """Copy a database, including its write-ahead log; skip a damaged one.

    Raises :class:`sqlite3.OperationalError` if the disk is full.
    """
    try:
        with closing(_open_to_read(source)) as old, closing(sqlite3.connect(target)) as new:
            old.backup(new)
    except sqlite3.OperationalError:
        raise
    except sqlite3.Error:
        return


def _open_to_read(path: Path) -> sqlite3.Connection:
    return sqlite3.connect(f"{path.resolve().as_uri()}?mode=ro", uri=True, timeout=0.2)


def keep_newest(db: sqlite3.Connection, table: str, windows: int) -> None:
    """Delete all but the newest ``windows`` windows from a table. Freed pages are reused, so the file stops growing."""
    # Not as a subquery: there, some versions of SQLite answer with the last row that OFFSET skipped.
    newest_to_go = db.execute(f"{ends_of(table)} SELECT at FROM times LIMIT 1 OFFSET ?", (windows,))
    db.executemany(f"DELETE FROM {table} WHERE end <= ?", newest_to_go.fetchall())


def read_jobs(series: Path) -> set[str]:
    """The names of the jobs, with those that have left the catalog: their rows stay."""
    kinds = {name: True for (name,) in select(series, "SELECT name FROM jobs")}
    kinds |= {entry.name: entry.is_job for entry in (read_catalog(series.parent) or Catalog()).endpoints}
    return {name for name, is_job in kinds.items() if is_job}


@contextmanager
def reading(path: Path) -> Iterator[sqlite3.Connection]:
    """A possibly live database, in which all queries see the same rows. Raises :class:`sqlite3.Error`."""
    with closing(_open_to_read(path)) as db:
        db.execute("BEGIN")
        yield db


def columns_of(db: sqlite3.Connection, table: str) -> list[str]:
    """The names of a table's columns; none if it does not exist."""
    return [name for (name,) in db.execute("SELECT name FROM pragma_table_info(?)", [table])]


def select(path: Path, query: str, *values: float | str) -> list[Any]:
    """Run a read-only query on a possibly live SQLite database; return no rows if it is missing or damaged."""
    try:
        with closing(_open_to_read(path)) as db:
            return db.execute(query, values).fetchall()
    except sqlite3.Error:
        return []
