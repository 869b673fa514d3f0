"""Lays out a report's timeline as rows of bars and small plots over one axis, for the template ``lanes.html.j2``.

Positions are per cent of the axis, and all text is HTML. So unlike a drawing, it fits a phone without scrolling.
"""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from reports.render.charts import Axis, nice_ceiling

TICKS_MAX = 8
POINTS_MAX = 600
MARK_DISTANCE_MIN = 7.0
COLUMN_HEIGHT_MIN = 7.0
"""In per cent of a plot: one failure among thousands must still show."""
ROWS_MAX = 5
LETTER = 0.9
"""The width of a letter on a desktop's screen, in per cent of the axis, as are the next three."""
LABEL_PADDING = 1.4
LABEL_WIDTH_MAX = 40.0
GAP = 1.0
"""Between neighbours. An instant's bar fits into it, even on a phone."""


class Bar(NamedTuple):
    """A bar that marks a period or a moment on a report's timeline. ``kind`` is its CSS class."""

    kind: str
    left: float
    width: float
    label: str = ""
    tip: str = ""
    """Its tooltip, if that says more than the label."""

    @property
    def right(self) -> float:
        return self.left + self.width


class Shape(NamedTuple):
    """An SVG path in a plot of 100 by 100 units."""

    kind: str
    path: str


class Level(NamedTuple):
    """A labelled horizontal line of a plot. Its height is in per cent."""

    height: float
    label: str


class Scale(NamedTuple):
    """The vertical axis of a small plot in a report's timeline."""

    bottom: float
    top: float
    logarithmic: bool = False

    def height(self, value: float) -> float:
        if self.logarithmic:
            return 100 * math.log(value / self.bottom) / math.log(self.top / self.bottom)
        return 100 * (value - self.bottom) / (self.top - self.bottom)

    def levels(self, unit: str) -> list[Level]:
        values = [self.bottom, (self.bottom + self.top) / 2, self.top]
        if self.logarithmic:
            powers = round(math.log10(self.top / self.bottom))
            values = [self.bottom * 10**power for power in range(powers + 1)]
        return [Level(round(self.height(value), 1), f"{value:,g} {unit}".rstrip()) for value in values]


class Lane(NamedTuple):
    """One row of a report's timeline, with bars or a plot. ``note`` stands below its name, ``text`` below its track."""

    name: str
    kind: str = ""
    bars: Sequence[Bar] = ()
    shapes: Sequence[Shape] = ()
    note: str = ""
    text: str = ""
    levels: Sequence[Level] = ()


class Key(NamedTuple):
    """An entry in the legend of a report's timeline: a kind of mark, and what it means."""

    kind: str
    text: str


class Remark(NamedTuple):
    """A numbered note below a report's timeline, about one moment of the run."""

    at_s: float
    source: str
    text: str


class Timeline(NamedTuple):
    """A report's timeline: lanes over one axis, with a legend and remarks. ``shades`` lie behind all lanes."""

    lanes: Sequence[Lane]
    ticks: Sequence[Bar] = ()
    shades: Sequence[Bar] = ()
    keys: Sequence[Key] = ()
    remarks: Sequence[Remark] = ()
    title: str = ""
    across: str = "since the run began"
    """What the ticks count."""
    axis: Axis | None = None
    """Given if it shows the time of the whole run, so that the replay can mark its moment."""


class Footprint(NamedTuple):
    """The stretch of a row that a bar takes together with its label. ``side`` is where the label stands."""

    left: float
    right: float
    bar: Bar
    side: str = "inside"


def bar(axis: Axis, kind: str, begin_s: float, end_s: float | None, label: str = "") -> Bar:
    """Without an end, it lasts to that of the axis."""
    if end_s is None:
        end_s = axis.end_s
    left = _percent(axis, begin_s)
    return Bar(kind, left, round(_percent(axis, end_s) - left, 2), label)


def mark(axis: Axis, kind: str, at_s: float, label: str = "") -> Bar:
    return bar(axis, f"mark {kind}", at_s, at_s, label)


def numbered(axis: Axis, remarks: Sequence[Remark]) -> list[Bar]:
    """A mark for each remark. Those that would cover each other share one."""
    groups: list[tuple[float, list[int]]] = []
    for number, remark in enumerate(remarks, 1):
        if not groups or _percent(axis, remark.at_s) - _percent(axis, groups[-1][0]) > MARK_DISTANCE_MIN:
            groups.append((remark.at_s, []))
        groups[-1][1].append(number)
    return [mark(axis, "remark", at_s, ",".join(map(str, numbers))) for at_s, numbers in groups]


def packed(name: str, kind: str, bars: Sequence[Bar], note: str = "") -> list[Lane]:
    """Spread bars over as many lanes as they need, so that no bar or label covers another. The first has the name.

    Too many bars keep only their tooltips. A phone has no room beside bars, and lists the labels below their row.
    """
    rows = _rows([_place(bar) for bar in bars])
    if len(rows) > ROWS_MAX:
        unlabelled = [bar._replace(label="", tip=bar.tip or bar.label) for bar in bars]
        rows = _rows([Footprint(bar.left, bar.right, bar) for bar in unlabelled])
    first, *others = [_with_captions(row) for row in rows[:ROWS_MAX]]
    for row in rows[ROWS_MAX:]:
        others[-1] += [place.bar for place in row]
    lanes = [Lane(name, f"{kind} packed", first, note=note, text=_labels(first))]
    return lanes + [Lane("", f"{kind} packed continued", row, text=_labels(row)) for row in others]


def _labels(row: Sequence[Bar]) -> str:
    return " · ".join(bar.label for bar in row if bar.label)


def _place(bar: Bar) -> Footprint:
    label_width = min(LETTER * len(bar.label) + LABEL_PADDING, LABEL_WIDTH_MAX)
    if label_width <= bar.width:
        return Footprint(bar.left, bar.right, bar)
    if bar.right + label_width <= 100:
        return Footprint(bar.left, bar.right + label_width, bar, "after")
    return Footprint(bar.left - label_width, bar.right, bar, "before")


def _rows(places: Sequence[Footprint]) -> list[list[Footprint]]:
    """Each goes into the first row that has room for it."""
    rows: list[list[Footprint]] = []
    for place in sorted(places):
        row = next((row for row in rows if row[-1].right + GAP <= place.left), None)
        if row is None:
            rows.append([place])
        else:
            row.append(place)
    return rows


def _with_captions(row: Sequence[Footprint]) -> list[Bar]:
    """The bars of a row. A label beside its bar is a bar of its own, which reaches up to the next one."""
    bars = []
    limits = [*(place.left for place in row[1:]), 100.0]
    for place, limit in zip(row, limits, strict=True):
        bar = place.bar
        if place.side == "inside":
            bars.append(bar)
            continue
        left, right = bar.right, limit
        if place.side == "before":
            left, right = place.left, bar.left
        caption = Bar(f"caption {place.side}", round(left, 2), round(right - left, 2), bar.label, bar.tip)
        bars += [bar._replace(label="", tip=bar.tip or bar.label), caption]
    return bars


def ticks(axis: Axis) -> list[Bar]:
    return [bar(axis, "tick", t, t, axis.label(t)) for t in axis.ticks(TICKS_MAX)]


def number_ticks(axis: Axis) -> list[Bar]:
    """The ticks of an axis that does not show time, at each quarter."""
    numbers = [axis.begin_s + quarter * (axis.end_s - axis.begin_s) / 4 for quarter in range(5)]
    return [bar(axis, "tick", number, number, f"{number:,g}") for number in numbers]


def columns(axis: Axis, step_s: float, layers: Mapping[str, Mapping[float, float]]) -> list[Shape]:
    """A stacked histogram. Each layer has its counts by the begin of their column, and the first is at the bottom."""
    totals: dict[float, float] = {}
    for counts in layers.values():
        for begin_s, count in counts.items():
            totals[begin_s] = totals.get(begin_s, 0.0) + count
    # Room for the layers that are drawn taller than they are.
    full_height = 100 - COLUMN_HEIGHT_MIN * (len(layers) - 1)
    scale = full_height / max([1.0, *totals.values()])
    tops = dict.fromkeys(totals, 100.0)
    shapes = []
    for kind, counts in layers.items():
        path = ""
        for begin_s, count in sorted(counts.items()):
            if count <= 0:
                continue
            height = max(count * scale, COLUMN_HEIGHT_MIN)
            left, right = _percent(axis, begin_s), _percent(axis, begin_s + step_s)
            path += f"M{left:g} {tops[begin_s]:.1f}H{right:g}v{-height:.1f}H{left:g}z"
            tops[begin_s] -= height
        if path:
            shapes.append(Shape(kind, path))
    return shapes


def lines(
    axis: Axis, series: Sequence[Sequence[tuple[float, float]]], *, logarithmic: bool = False, step_s: float = math.inf
) -> tuple[list[Shape], Scale]:
    """A line for each series of times and values, and the scale of their plot.

    No line bridges missing data: points that are further apart than ``step_s``.
    """
    shown = [sorted(point for point in points if axis.begin_s <= point[0] <= axis.end_s) for points in series]
    if logarithmic:
        shown = [[point for point in points if point[1] > 0] for points in shown]
    scale = _scale([value for points in shown for _, value in points], logarithmic)
    shapes = []
    for number, points in enumerate(shown):
        path, before_s = "", -math.inf
        for t, value in _thinned(points):
            corner = f"{_percent(axis, t):g} {100 - scale.height(value):.1f}"
            if path and t - before_s <= step_s:
                path += f"L{corner}"
            else:
                # A step without length makes a dot of a single point.
                path += f"M{corner}h0"
            before_s = t
        if path:
            shapes.append(Shape(f"series series-{number}", path))
    return shapes, scale


def _scale(values: Sequence[float], logarithmic: bool) -> Scale:
    if not logarithmic or not values:
        return Scale(min([0.0, *values]), nice_ceiling(max(values, default=0.0)))
    lowest, highest = math.floor(math.log10(min(values))), math.ceil(math.log10(max(values)))
    return Scale(10.0**lowest, 10.0 ** max(highest, lowest + 1), logarithmic=True)


def _thinned(points: Sequence[tuple[float, float]]) -> Sequence[tuple[float, float]]:
    """Of many points, the lowest and the highest of each stretch, so that no peak is lost."""
    if len(points) <= POINTS_MAX:
        return points
    length = 2 * len(points) // POINTS_MAX + 1
    kept = []
    for first in range(0, len(points), length):
        by_value = sorted(points[first : first + length], key=lambda point: point[1])
        kept += sorted([by_value[0], by_value[-1]])
    return kept


def _percent(axis: Axis, t: float) -> float:
    return round(100 * axis.share(t), 2)
