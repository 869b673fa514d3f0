"""Lays out the latency chart of an endpoint's page. Pure. Coordinates are percentages, from the top left."""

from __future__ import annotations

import math
import statistics
import time
from collections.abc import Sequence
from typing import Final, NamedTuple

from canaries.dashboard.words import DAY_S
from reports.metrics import percentile

USUAL_SHARE: Final = 0.9
"""The scale fits this share of the columns, with some headroom. What is higher is marked at the top."""
HEADROOM: Final = 1.3
LEVELS: Final = 4


class Column(NamedTuple):
    """One step of an endpoint's past. It has no latencies if no answer was right."""

    x: int
    begin: float
    share: float
    p50: float | None
    p99: float | None


class LatencyChart(NamedTuple):
    """The lines of the median and the 99th percentile, and their scale. Latencies are in milliseconds."""

    top_ms: float
    levels: list[tuple[float, str]]
    """The height and the label of each line of the grid."""
    paths: dict[str, str]
    clipped: list[Column]
    usual_p50: float
    usual_p99: float
    worst: Column


def latency_chart(columns: Sequence[Column], width: int) -> LatencyChart | None:
    """The chart of some of ``width`` columns; None if none has a latency."""
    medians = {column.x: column.p50 for column in columns if column.p50}
    tails = {column.x: column.p99 for column in columns if column.p99}
    if not medians or not tails:
        return None
    step_ms = _round_step(HEADROOM * (percentile(list(tails.values()), USUAL_SHARE) or 0.0) / LEVELS)
    top_ms = LEVELS * step_ms
    return LatencyChart(
        top_ms=top_ms,
        levels=[(100 - 100 * level / LEVELS, _label(level * step_ms)) for level in range(LEVELS + 1)],
        paths={"p99": _path(tails, width, top_ms), "p50": _path(medians, width, top_ms)},
        clipped=[column for column in columns if tails.get(column.x, 0.0) > top_ms],
        usual_p50=statistics.median(medians.values()),
        usual_p99=statistics.median(tails.values()),
        worst=max(columns, key=lambda column: column.p99 or 0.0),
    )


def time_ticks(begin: float, end: float, step_s: float) -> list[tuple[float, str]]:
    """The place and the label of each round local time, without those whose labels would be cut off."""
    offset_s = time.localtime(end).tm_gmtoff
    pattern = "%d %b" if step_s >= DAY_S else "%H:%M"
    ticks = []
    for number in range(math.ceil((begin + offset_s) / step_s), math.ceil((end + offset_s) / step_s)):
        x = 100 * (number * step_s - offset_s - begin) / (end - begin)
        if x < 96:
            ticks.append((round(x, 2), time.strftime(pattern, time.gmtime(number * step_s))))
    return ticks


def _round_step(least: float) -> float:
    power = 10.0 ** math.floor(math.log10(least))
    return next(factor * power for factor in (1, 1.5, 2, 2.5, 5, 10) if factor * power >= least)


def _label(ms: float) -> str:
    return f"{ms / 1000:g} s" if ms >= 1000 else f"{ms:g} ms"


def _path(values: dict[int, float], width: int, top_ms: float) -> str:
    """A line through the middle of each column, with a gap where one has no value."""
    path = ""
    for x, ms in values.items():
        point = f"{100 * (x + 0.5) / width:.2f} {100 - 100 * min(ms / top_ms, 1):.1f}"
        # A line of no length is a dot, so that a column between two gaps is seen.
        path += f"L{point}" if x - 1 in values else f"M{point}h0"
    return path
