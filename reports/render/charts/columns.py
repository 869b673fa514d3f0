"""Aggregates the load's statistics into the columns of the report's timeline chart, each of one or more seconds."""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass, field

from reports.judges.metrics import Second, percentile

BINS_MAX = 240
OUTCOMES = ("good", "lost", "failed", "unknown", "skipped")
"""The parts of a column from the bottom, which are also its fields and their CSS classes."""


@dataclass(slots=True)
class Bin:
    """The load's statistics in one column (a second or more) of the report's timeline chart. Counts are per second."""

    begin_s: float
    sent: float = 0.0
    good: float = 0.0
    failed: float = 0.0
    unknown: float = 0.0
    skipped: float = 0.0
    lost: float = 0.0
    """Writes that were acknowledged and are gone. They are not among the good ones."""
    p50: float | None = None
    p99: float | None = None
    zones: dict[str, float | None] = field(default_factory=dict)
    canaries: dict[str, float | None] = field(default_factory=dict)
    """By the zone of the endpoint, the share of right answers that the canaries got through it."""

    @property
    def has_load(self) -> bool:
        return bool(self.sent or self.skipped)

    @property
    def height(self) -> float:
        """After an outage, more may be answered in a second than were sent in it."""
        answered = self.good + self.lost + self.failed + self.unknown
        return max(self.sent, answered) + self.skipped


def bins(
    seconds: Sequence[Second], begin: int, end: int, zones: Sequence[str], losses: Sequence[tuple[float, int]] = ()
) -> list[Bin]:
    """Aggregate the seconds from ``begin`` to ``end`` into at most :data:`BINS_MAX` columns.

    ``losses`` are the times at which lost writes were acknowledged, each with their number.
    """
    width = max(1, math.ceil((end - begin) / BINS_MAX))
    columns = [_bin(first, seconds[first : first + width], width, zones) for first in range(begin, end, width)]
    for acknowledged_s, count in losses:
        if begin <= acknowledged_s < end:
            column = columns[int(acknowledged_s - begin) // width]
            column.lost += count / width
            column.good = max(0.0, column.good - count / width)
    return columns


def _bin(begin_s: int, seconds: Sequence[Second], width: int, zones: Sequence[str]) -> Bin:
    column = Bin(begin_s)
    latencies_ms: list[float] = []
    for second in seconds:
        column.sent += second.sent / width
        column.good += second.good / width
        column.failed += second.failed / width
        column.unknown += second.unknown / width
        column.skipped += second.skipped / width
        latencies_ms += second.latencies_ms
    column.p50 = percentile(latencies_ms, 0.5)
    column.p99 = percentile(latencies_ms, 0.99)
    for zone in zones:
        column.zones[zone] = _success_rate(seconds, zone)
    return column


def _success_rate(seconds: Sequence[Second], zone: str) -> float | None:
    all_sent = all_good = 0
    for second in seconds:
        sent, good = second.by_az.get(zone, (0, 0))
        all_sent += sent
        all_good += good
    if not all_sent:
        return None
    return all_good / all_sent
