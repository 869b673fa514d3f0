"""Draws a run's faults as labelled periods above the live page's chart, and shades them in it."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

from reports.render.charts.svg import LETTER, RIGHT, WIDTH, Axis, text

LABEL_ROW = 20
LABEL_GAP = 10
BAR_WIDTH_MIN = 2


@dataclass(frozen=True, slots=True)
class LabelledSpan:
    """A period with a label, such as a fault or an alarm."""

    label: str
    begin_s: float
    end_s: float
    kind: str = ""
    lasting: bool = False
    """It had not ended at ``end_s``."""


class Plot(NamedTuple):
    """The vertical extent of one panel of the timeline chart, over which the periods of faults are shaded."""

    top: float
    height: float


class FaultLabel(NamedTuple):
    """The place of a fault's bar and name above the chart, in pixels."""

    fault: LabelledSpan
    row: int
    begin: float
    end: float
    is_right_aligned: bool


def lay_out(faults: Sequence[LabelledSpan], axis: Axis) -> list[FaultLabel]:
    """Put the faults' bars and names into rows, so that none overlap."""
    row_ends: list[float] = []
    labels = []
    for fault in sorted(faults, key=lambda fault: fault.begin_s):
        begin = axis.x(fault.begin_s)
        end = max(axis.x(fault.end_s), begin + BAR_WIDTH_MIN)
        name_width = LETTER * len(fault.label)
        # A name that would leave the drawing ends with its bar.
        is_right_aligned = begin + name_width > WIDTH - RIGHT
        if is_right_aligned:
            left, right = min(begin, end - name_width), end
        else:
            left, right = begin, max(end, begin + name_width)
        labels.append(FaultLabel(fault, _take_row(row_ends, left, right), begin, end, is_right_aligned))
    return labels


def _take_row(row_ends: list[float], left: float, right: float) -> int:
    """Reserve a stretch of the first row that has room for it."""
    for row, row_end in enumerate(row_ends):
        if row_end + LABEL_GAP <= left:
            row_ends[row] = right
            return row
    row_ends.append(right)
    return len(row_ends) - 1


def height_of(labels: Sequence[FaultLabel]) -> int:
    return LABEL_ROW * max((label.row + 1 for label in labels), default=0)


def fault(label: FaultLabel, plots: Sequence[Plot]) -> str:
    """A fault's bar and name, and its shading in every plot. No line leaves the plots, so none crosses a heading."""
    begin, end, y = label.begin, label.end, 20 + LABEL_ROW * label.row
    shade = edges = ""
    for top, height in plots:
        shade += f"M{begin:g} {top:g}H{end:g}v{height:g}H{begin:g}z"
        edges += f"M{begin:g} {top:g}v{height:g}"
        if not label.fault.lasting:
            edges += f"M{end:g} {top:g}v{height:g}"
    if label.is_right_aligned:
        name = text(end, y + 10, label.fault.label, "fault-label", "end")
    else:
        name = text(begin, y + 10, label.fault.label, "fault-label")
    bar = f'<rect x="{begin:g}" y="{y + 14}" width="{end - begin:.1f}" height="3"/>'
    return f'<g class="fault"><path class="shade" d="{shade}"/><path class="edge" d="{edges}"/>{bar}{name}</g>'
