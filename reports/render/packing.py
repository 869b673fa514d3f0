"""Spreads labelled bars over the rows of a timeline, so that no bar or label covers another. Pure.

Widths are per cent of the axis. A label gets only the free room beside its bar. A phone has too little of that, and
lists the labels below their row.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from reports.render.lanes import Bar, Lane

ROWS_MAX = 5
LETTER = 0.85
"""The width of a letter on a desktop's screen."""
LABEL_PADDING = 1.4
LABEL_WIDTH_MAX = 40.0
GAP = 1.0
"""Between neighbours. An instant's bar fits into it, even on a phone."""


class Place(NamedTuple):
    """The stretch of a row that a bar takes together with its label. ``side`` is where the label stands."""

    left: float
    right: float
    bar: Bar
    side: str = "inside"


def packed(name: str, kind: str, bars: Sequence[Bar], note: str = "") -> list[Lane]:
    """As many lanes as the bars need, of which the first has the name. Too many bars keep only their tooltips."""
    rows = _rows([_place(bar) for bar in bars])
    if len(rows) > ROWS_MAX:
        unlabelled = [bar._replace(label="", tip=bar.tip or bar.label) for bar in bars]
        rows = _rows([Place(bar.left, bar.right, bar) for bar in unlabelled])
    first, *others = [_with_captions(row) for row in rows[:ROWS_MAX]]
    for row in rows[ROWS_MAX:]:
        others[-1] += [place.bar for place in row]
    lanes = [Lane(name, f"{kind} packed", first, note=note, text=_labels(first))]
    return lanes + [Lane("", f"{kind} packed continued", row, text=_labels(row)) for row in others]


def _labels(row: Sequence[Bar]) -> str:
    return " · ".join(bar.label for bar in row if bar.label)


def _place(bar: Bar) -> Place:
    label_width = min(LETTER * len(bar.label) + LABEL_PADDING, LABEL_WIDTH_MAX)
    if label_width <= bar.width:
        return Place(bar.left, bar.right, bar)
    if bar.right + label_width <= 100:
        return Place(bar.left, bar.right + label_width, bar, "after")
    return Place(bar.left - label_width, bar.right, bar, "before")


def _rows(places: Sequence[Place]) -> list[list[Place]]:
    """Each goes into the first row that has room for it."""
    rows: list[list[Place]] = []
    for place in sorted(places):
        row = next((row for row in rows if row[-1].right + GAP <= place.left), None)
        if row is None:
            rows.append([place])
        else:
            row.append(place)
    return rows


def _with_captions(row: Sequence[Place]) -> list[Bar]:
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
