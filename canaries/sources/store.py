"""``canaries/sources.sqlite``: each data source's request counts per five minutes and labels, and its last reading.

A live page wants :func:`read_newest`; :func:`read_breakdown` adds up any stretch of the last 35 days.
"""

from __future__ import annotations

import time
from collections.abc import Sequence
from dataclasses import astuple
from pathlib import Path
from typing import Final, NamedTuple

import msgspec

from canaries.history.series import BLOCKS_KEPT, COARSE_S, Database, block_of, keep_newest, select, selecting
from canaries.sources.counts import RESULTS, Counts, Labels, Requests, SourceReading

FILE: Final = "sources.sqlite"
COLUMNS: Final = {**{name: f'"{name}"' for name in Labels._fields}, "window": "end"}
"""What availability can be broken down by."""

_LABELS: Final = ", ".join(["source", *(COLUMNS[name] for name in Labels._fields)])
_SCHEMA: Final = f"""
CREATE TABLE IF NOT EXISTS labels (id INTEGER PRIMARY KEY, last, {_LABELS}, UNIQUE ({_LABELS}));
CREATE TABLE IF NOT EXISTS requests (
  end REAL, id INTEGER, {", ".join(f"{result} NUMERIC" for result in RESULTS)}, PRIMARY KEY (end, id)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS newest (source TEXT PRIMARY KEY, end, window_s, counts, problem);
CREATE TABLE IF NOT EXISTS watched (end REAL, source TEXT, seconds REAL, PRIMARY KEY (end, source)) WITHOUT ROWID;
DELETE FROM newest;
"""
_LABEL: Final = """
INSERT INTO labels VALUES (NULL, ?, ?, ?, ?, ?, ?, ?) ON CONFLICT DO UPDATE SET last = max(last, excluded.last)
"""
_WATCHED: Final = "INSERT INTO watched VALUES (?, ?, ?) ON CONFLICT DO UPDATE SET seconds = seconds + excluded.seconds"
_ADD: Final = "INSERT INTO requests VALUES (?, ?, ?, ?, ?, ?) ON CONFLICT DO UPDATE SET " + ", ".join(
    f"{result} = {result} + excluded.{result}" for result in RESULTS
)


class LabelledRequests(NamedTuple):
    """One source's availability and request counts for one combination of label values."""

    values: tuple[str | float, ...]
    source: str
    availability: float
    """The mean of the five-minute windows that had requests, each weighed by how much of it was watched."""
    worst: float
    requests: Requests


class Store(Database):
    """Writes each data source's request counts to a SQLite database of bounded size."""

    def __init__(self, path: Path) -> None:
        super().__init__(path, _SCHEMA)
        self._pruned = 0.0

    def add(self, reading: SourceReading) -> None:
        """Store one data source's request counts for one time window."""
        block = block_of(reading.end)
        with self._transaction() as db:
            for labels, requests in reading.counts.items():
                ((number,),) = db.execute(f"{_LABEL} RETURNING id", (block, reading.source, *labels))
                db.execute(_ADD, (block, number, *astuple(requests)))
            if reading.counts and reading.window_s > 0:
                db.execute(_WATCHED, (block, reading.source, reading.window_s))
            counts = msgspec.json.encode(list(reading.counts.items()))
            db.execute("REPLACE INTO newest VALUES (?, ?, ?, ?, ?)", (*reading[:3], counts, reading.problem))
            if block != self._pruned:
                self._pruned = block
                keep_newest(db, "requests", BLOCKS_KEPT)
                db.execute("DELETE FROM watched WHERE end < (SELECT min(end) FROM requests)")
                db.execute("DELETE FROM labels WHERE last < (SELECT min(end) FROM requests)")

    def take_over(self, earlier: Path, name: str) -> None:
        """Add the counts of another file, unless those of this ``name`` have been added."""
        renumbered = f"earlier.requests JOIN earlier.labels USING (id) JOIN main.labels AS own USING ({_LABELS})"
        statements = [
            ("labels", selecting(_LABEL, f"NULL, last, {_LABELS} FROM earlier.labels")),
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


def read_breakdown(path: Path, by: Sequence[str], since_wall: float) -> list[LabelledRequests]:
    """Availability since a time, for each source and each value of ``by``, which are among :data:`COLUMNS`."""
    keys = ", ".join([*(COLUMNS[name] for name in by), "source"])
    sums = ", ".join(f"sum({result}) AS {result}" for result in RESULTS)
    # Older stores do not say how long they watched.
    timed = select(path, "SELECT 1 FROM watched LIMIT 1")
    seconds = "(SELECT seconds FROM watched w WHERE w.end = requests.end AND w.source = labels.source)"
    query = f"""
    SELECT {keys}, total(share * weight) / total(weight), min(share), {sums} FROM (
      SELECT {keys}, {sums}, 1 - total(server_error) / total({" + ".join(RESULTS)}) AS share,
        coalesce({seconds if timed else "NULL"}, {COARSE_S}) AS weight
      FROM requests JOIN labels USING (id) WHERE end > ? AND end <= ? GROUP BY end, {keys})
    GROUP BY {keys} ORDER BY {keys}
    """
    parts = []
    for row in select(path, query, since_wall, block_of(time.time())):
        source, mean, worst, *results = row[len(by) :]
        parts.append(LabelledRequests(row[: len(by)], source, mean, worst, Requests(*results)))
    return parts
