"""Adds up the stored requests of every source over a stretch of time, by the labels that the reader chooses."""

from __future__ import annotations

import math
import sqlite3
import time
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from canaries.history.series import COARSE_S, block_of, select
from canaries.history.uptime import attach, scratch_database
from canaries.sources.counts import CANARIES, RESULTS, Requests
from canaries.sources.store import COLUMNS, labels_in

Values = tuple[str | float, ...]


class LabelledRequests(NamedTuple):
    """One source's availability and request counts for one combination of label values."""

    values: Values
    source: str
    availability: float
    """The mean of the five-minute windows that had requests, each weighed by how much of it was watched."""
    worst: float
    requests: Requests


class _Mean(NamedTuple):
    """Seconds that were watched, those of them that were lost, and the availability of the worst five minutes."""

    watched_s: float = 0.0
    lost_s: float = 0.0
    worst: float = 1.0

    def plus(self, other: _Mean) -> _Mean:
        return _Mean(self.watched_s + other.watched_s, self.lost_s + other.lost_s, min(self.worst, other.worst))


def read_breakdown(path: Path, by: Sequence[str], since_wall: float) -> list[LabelledRequests]:
    """Availability since a time, for each source and each value of ``by``, which are among :data:`COLUMNS`.

    At endpoints, the canaries' availability is that of their uptime, as on the status page.
    """
    timed, timed_from = _uptime(path, by, since_wall)
    keys = ", ".join([*(COLUMNS[name] for name in by), "source"])
    sums = ", ".join(f"sum({result}) AS {result}" for result in RESULTS)
    # Older stores do not say how long they watched.
    has_seconds = select(path, "SELECT 1 FROM watched LIMIT 1")
    seconds = "(SELECT seconds FROM watched w WHERE w.end = requests.end AND w.source = labels.source)"
    untimed = "FILTER (WHERE source != ?3 OR end < ?4)"
    query = f"""
    SELECT {keys}, total(weight) {untimed}, total((1 - share) * weight) {untimed}, coalesce(min(share) {untimed}, 1),
      {sums} FROM (
      SELECT {keys}, end, {sums}, 1 - total(server_error) / total({" + ".join(RESULTS)}) AS share,
        coalesce({seconds if has_seconds else "NULL"}, {COARSE_S}) AS weight
      FROM requests JOIN {labels_in(path)} AS labels USING (id) WHERE end > ?1 AND end <= ?2 GROUP BY end, {keys})
    GROUP BY {keys} ORDER BY {keys}
    """
    parts = []
    for row in select(path, query, since_wall, block_of(time.time()), CANARIES, timed_from):
        values, (source, watched_s, lost_s, worst, *results) = row[: len(by)], row[len(by) :]
        mean, requests = _Mean(watched_s, lost_s, worst), Requests(*results)
        if source == CANARIES:
            mean = mean.plus(timed.get(values, _Mean()))
        if mean.watched_s:
            parts.append(LabelledRequests(values, source, 1 - mean.lost_s / mean.watched_s, mean.worst, requests))
        elif (share := requests.availability) is not None:
            parts.append(LabelledRequests(values, source, share, share, requests))
    return parts


def _uptime(path: Path, by: Sequence[str], since_wall: float) -> tuple[dict[Values, _Mean], float]:
    """The uptime of the canaries' endpoints by these labels, and the end of the first five minutes that have one."""
    series = path.with_name("series.sqlite")
    first = select(series, "SELECT end FROM uptime ORDER BY end LIMIT 1")
    if "operation" in by or not first:
        return {}, math.inf
    keys = ", ".join(COLUMNS[name] for name in by)
    # With max(), SQLite takes the other columns from that row: an endpoint's labels may have changed.
    labels = f"SELECT *, max(last) FROM {labels_in(path)} WHERE source = :source GROUP BY endpoint"
    query = f"""
    SELECT {keys}, total(watched_s), total(lost_s), min(1 - lost_s / watched_s) FROM (
      SELECT {keys}, total(watched_s) AS watched_s, total(lost_s) AS lost_s
      FROM series.uptime JOIN ({labels}) ON endpoint = zone WHERE end > :begin AND end <= :end GROUP BY end, {keys})
    GROUP BY {keys}
    """
    period = {"source": CANARIES, "begin": since_wall, "end": block_of(time.time())}
    try:
        with scratch_database() as db:
            attach(db, path, "sources")
            attach(db, series)
            rows = db.execute(query, period).fetchall()
    except sqlite3.Error:
        return {}, math.inf
    return {row[: len(by)]: _Mean(*row[len(by) :]) for row in rows}, first[0][0]
