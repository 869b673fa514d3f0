"""Draws the throughput and latency panels of the live page's chart, which have a vertical scale."""

from __future__ import annotations

import math
from collections.abc import Sequence
from itertools import groupby

from reports.render.charts.columns import OUTCOMES, Bin
from reports.render.charts.svg import PLOT_WIDTH, Axis, grid_line, nice_ceiling, title

THROUGHPUT_HEIGHT, LATENCY_HEIGHT = 150, 120
BAR_GAP = 0.6
BAR_HEIGHT_MIN = 0.8
"""One failure among thousands must still show."""
LATENCY_MIN_MS = 0.01


def throughput(columns: Sequence[Bin], axis: Axis, y: float) -> str:
    top = nice_ceiling(max(column.height for column in columns))
    scale = THROUGHPUT_HEIGHT / top
    bottom = y + THROUGHPUT_HEIGHT
    parts = [title(y, "Operations per second", "by the second in which they were due")]
    for value in (0, top / 2, top):
        parts.append(grid_line(bottom - value * scale, f"{value:,.0f}"))
    width = max(_column_width(columns, axis) - BAR_GAP, BAR_GAP)
    for column in columns:
        x, edge = axis.x(column.begin_s), bottom
        for outcome in OUTCOMES:
            amount = getattr(column, outcome)
            if amount <= 0:
                continue
            height = max(amount * scale, BAR_HEIGHT_MIN)
            edge -= height
            parts.append(
                f'<rect class="bar {outcome}" x="{x:g}" y="{edge:.1f}" width="{width:.2f}" height="{height:.1f}"/>'
            )
    return "".join(parts)


def _column_width(columns: Sequence[Bin], axis: Axis) -> float:
    if len(columns) < 2:
        return PLOT_WIDTH
    return max(1.0, axis.x(columns[1].begin_s) - axis.x(columns[0].begin_s))


def latency(columns: Sequence[Bin], axis: Axis, y: float, note: str) -> str:
    lowest_ms, decades = _logarithmic_scale(columns)
    half_column = _column_width(columns, axis) / 2

    def y_of(value_ms: float) -> float:
        share = math.log10(max(value_ms, lowest_ms) / lowest_ms) / decades
        return y + LATENCY_HEIGHT * (1 - share)

    parts = [title(y, "Latency", note)]
    for decade in range(decades + 1):
        value_ms = lowest_ms * 10**decade
        parts.append(grid_line(y_of(value_ms), _milliseconds(value_ms)))
    for name in ("p99", "p50"):
        for stretch in _stretches_with(name, columns):
            points = [(axis.x(column.begin_s) + half_column, y_of(getattr(column, name))) for column in stretch]
            parts.append(_line(name, points))
    return "".join(parts)


def _logarithmic_scale(columns: Sequence[Bin]) -> tuple[float, int]:
    """The latency at the bottom of the scale, and the number of powers of ten above it."""
    values_ms: list[float] = []
    for column in columns:
        values_ms += filter(None, (column.p50, column.p99))
    smallest_ms = max(min(values_ms, default=1.0), LATENCY_MIN_MS)
    lowest = math.floor(math.log10(smallest_ms))
    highest = math.ceil(math.log10(max(values_ms, default=10.0)))
    return 10.0**lowest, max(1, highest - lowest)


def _stretches_with(name: str, columns: Sequence[Bin]) -> list[list[Bin]]:
    """The runs of consecutive columns that have a value, so that no line bridges missing data."""
    runs = groupby(columns, key=lambda column: getattr(column, name) is not None)
    return [list(run) for has_value, run in runs if has_value]


def _line(css: str, points: Sequence[tuple[float, float]]) -> str:
    if len(points) == 1:
        x, y = points[0]
        return f'<circle class="dot {css}" cx="{x:.1f}" cy="{y:.1f}" r="1.8"/>'
    path = " ".join(f"{x:.1f},{y:.1f}" for x, y in points)
    return f'<polyline class="line {css}" points="{path}"/>'


def _milliseconds(value: float) -> str:
    if value >= 1000:
        return f"{value / 1000:g} s"
    return f"{value:g} ms"
