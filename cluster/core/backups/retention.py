"""What may be deleted from the archive, when, and in which order. Pure.

Nothing goes merely because the catalog does not know it: after a recovery, that may be the only copy of a table.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from math import inf
from typing import NamedTuple

from cluster.core.archive import SLOT_DIGITS, SNAPSHOT, Manifest, Tip, of_generation, tip_after
from cluster.core.backups.records import DAY_MS, RUNNING, Job, RecoveryWindow

STREAMS_MS = DAY_MS
"""Streams read so much of a table's log, even when the table is gone."""
MARGIN_MS = 2 * 3_600_000
"""Log is kept so much longer than anybody is promised: for work under way, and for clocks."""
SEGMENTS_MAX = 2048
"""So many segments make a snapshot due, however small: each costs a restore two requests."""

_OBJECT = re.compile(rf"/[0-9]{{{SLOT_DIGITS}}}\.[a-z]+(-[0-9]+)?$")


class Backlog(NamedTuple):
    """The archived log after a group's last snapshot: enough to decide whether the next one is due."""

    tip: Tip
    bytes_max: float
    bytes: int = 0
    segments: int = 0
    oldest_ms: float = inf

    def plus(self, segment: Manifest) -> Backlog:
        size, oldest_ms = sum(part.bytes for part in segment.parts), min(self.oldest_ms, segment.ended_ms or inf)
        return Backlog(tip_after(segment), self.bytes_max, self.bytes + size, self.segments + 1, oldest_ms)

    def is_due(self, keep_ms: int) -> bool:
        return self.oldest_ms <= keep_ms or self.segments >= SEGMENTS_MAX or self.bytes >= self.bytes_max


def keep_from_ms(table_id: str, window: RecoveryWindow | None, jobs: Iterable[Job], now_ms: int) -> int:
    """The earliest time from which a table's archived log must be kept for streams, recovery and running jobs."""
    needed = [now_ms - STREAMS_MS, *([window.earliest_ms(now_ms)] if window is not None else [])]
    for job in jobs:
        if job.status == RUNNING and job.origin is not None and job.origin.id == table_id:
            needed += [moment.wall_ms for moment in job.origin.moments]
    return min(needed) - MARGIN_MS


def is_of_a_chain(name: str) -> bool:
    """Whether an object name belongs to an archived log. Other programs may leave files in the same directory."""
    return _OBJECT.search(name) is not None


def is_of_table(name: str, table_id: str) -> bool:
    """Whether an archive object's group name begins with this table's id. Tables of one name share a folder."""
    return is_of_a_chain(name) and of_generation(name.split("/")[-2], 1).startswith(f"{table_id[:8]}-")


def in_order_of_removal(names: Iterable[str]) -> list[str]:
    """Sort archive objects for deletion: manifests first, so that none outlives the data that it describes."""
    return sorted(names, key=lambda name: not name.endswith((".manifest", f".{SNAPSHOT}")))
