"""``canaries/sources.sqlite``: each data source's request counts per five minutes and labels, and its last reading.

A live page wants :func:`read_newest`; :mod:`canaries.sources.breakdown` adds up any stretch of the last 35 days.
"""

from __future__ import annotations

import sqlite3
from dataclasses import astuple
from pathlib import Path
from typing import Final

import msgspec

from canaries.history.series import (
    BLOCKS_KEPT,
    Database,
    block_of,
    columns_of,
    keep_newest,
    select,
    selecting,
)
from canaries.sources.counts import RESULTS, Counts, Labels, Requests, SourceReading

FILE: Final = "sources.sqlite"
COLUMNS: Final = {**{name: f'"{name}"' for name in Labels._fields}, "window": "end"}
"""What availability can be broken down by."""

_LABELS: Final = ", ".join(["source", *(COLUMNS[name] for name in Labels._fields)])
_LABELS_TABLE: Final = f"labels (id INTEGER PRIMARY KEY, last, {_LABELS}, UNIQUE ({_LABELS}))"
_ADD_ROUTES: Final = f"""
BEGIN;
ALTER TABLE labels RENAME TO without_routes;
CREATE TABLE {_LABELS_TABLE};
INSERT INTO labels SELECT *, '' FROM without_routes;
DROP TABLE without_routes;
COMMIT;
"""
_SCHEMA: Final = f"""
CREATE TABLE IF NOT EXISTS {_LABELS_TABLE};
CREATE TABLE IF NOT EXISTS requests (
  end REAL, id INTEGER, {", ".join(f"{result} NUMERIC" for result in RESULTS)}, PRIMARY KEY (end, id)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS newest (source TEXT PRIMARY KEY, end, window_s, counts, problem);
CREATE TABLE IF NOT EXISTS watched (end REAL, source TEXT, seconds REAL, PRIMARY KEY (end, source)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS positions (source TEXT PRIMARY KEY, position TEXT);
DELETE FROM newest;
"""
_LABEL: Final = """
INSERT INTO labels VALUES (NULL, ?, ?, ?, ?, ?, ?, ?, ?) ON CONFLICT DO UPDATE SET last = max(last, excluded.last)
"""
_WATCHED: Final = "INSERT INTO watched VALUES (?, ?, ?) ON CONFLICT DO UPDATE SET seconds = seconds + excluded.seconds"
_ADD: Final = "INSERT INTO requests VALUES (?, ?, ?, ?, ?, ?) ON CONFLICT DO UPDATE SET " + ", ".join(
    f"{result} = {result} + excluded.{result}" for result in RESULTS
)


class Store(Database):
    """Writes each data source's request counts to a SQLite database of bounded size."""

    def __init__(self, path: Path) -> None:
        super().__init__(path, _SCHEMA)
        self._pruned = 0.0

    def _migrate(self, db: sqlite3.Connection) -> None:
        columns = columns_of(db, "labels")
        if columns and "route" not in columns:
            db.executescript(_ADD_ROUTES)

    def add(self, reading: SourceReading, newest: SourceReading | None = None) -> None:
        """Store one data source's request counts for a span of time. ``newest`` is what pages are to show instead."""
        block, shown = block_of(reading.end), newest or reading
        with self._transaction() as db:
            for earlier_block, counts in reading.counts.earlier.items():
                self._add_counts(reading.source, earlier_block, counts)
            self._add_counts(reading.source, block, reading.counts)
            if reading.counts and reading.window_s > 0:
                db.execute(_WATCHED, (block, reading.source, reading.window_s))
            if reading.counts.position:  # in the same transaction, so that a crash counts no line twice
                db.execute("REPLACE INTO positions VALUES (?, ?)", (reading.source, reading.counts.position))
            encoded = msgspec.json.encode(list(shown.counts.items()))
            db.execute("REPLACE INTO newest VALUES (?, ?, ?, ?, ?)", (*shown[:3], encoded, shown.problem))
            if block != self._pruned:
                self._pruned = block
                keep_newest(db, "requests", BLOCKS_KEPT)
                db.execute("DELETE FROM watched WHERE end < (SELECT min(end) FROM requests)")
                db.execute("DELETE FROM labels WHERE last < (SELECT min(end) FROM requests)")

    def _add_counts(self, source: str, block: float, counts: Counts) -> None:
        for labels, requests in counts.items():
            ((number,),) = self._db.execute(f"{_LABEL} RETURNING id", (block, source, *labels))
            self._db.execute(_ADD, (block, number, *astuple(requests)))

    def take_over(self, earlier: Path, name: str) -> None:
        """Add the counts of another file, unless those of this ``name`` have been added."""
        labels = labels_in(earlier, "earlier.labels")
        renumbered = f"earlier.requests JOIN {labels} USING (id) JOIN main.labels AS own USING ({_LABELS})"
        statements = [
            ("labels", selecting(_LABEL, f"NULL, last, {_LABELS} FROM {labels}")),
            ("requests", selecting(_ADD, f"end, own.id, {', '.join(RESULTS)} FROM {renumbered}")),
            ("watched", selecting(_WATCHED, "* FROM earlier.watched")),
        ]
        self._take_over(earlier, name, statements)


def read_newest(path: Path) -> list[SourceReading]:
    """Read each data source's latest request counts, sorted by source name; empty if none can be read."""
    decode = msgspec.json.Decoder(list[tuple[Labels, Requests]]).decode
    return [
        SourceReading(source, end, window_s, Counts(decode(counts)), problem)
        for source, end, window_s, counts, problem in select(path, "SELECT * FROM newest ORDER BY source")
    ]


def read_position(path: Path, source: str) -> str:
    """Where a source was when its last counts were stored; empty if that is not known."""
    rows = select(path, "SELECT position FROM positions WHERE source = ?", source)
    return str(rows[0][0]) if rows else ""


def labels_in(path: Path, table: str = "labels") -> str:
    """SQL for a file's table of labels. That of an earlier release gets empty routes."""
    has_routes = select(path, "SELECT 1 FROM pragma_table_info('labels') WHERE name = 'route'")
    return table if has_routes else f"(SELECT *, '' AS route FROM {table})"
