"""Draws the chart of a drill's post-mortem: the load's requests by their fate, with the incident's moments."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Sequence
from typing import Final, NamedTuple

from reports.judges.drill.account import Account
from reports.judges.drill.timeline import clock_of
from reports.judges.harm.baseline import RequestCounts, total_of
from reports.render.layout import html

WIDTH, HEIGHT = 760, 250
LEFT, RIGHT, TOP, BOTTOM = 12, 748, 64, 196
BARS_MAX: Final = 120
MARGIN_S: Final = 30.0
"""So much is shown before the fault and after the incident."""
TICKS: Final = 5
LINE: Final = 16
"""The height of a line of text."""


class Bar(NamedTuple):
    """The part of one period's bar that stands for one fate."""

    fate: str
    x: float
    y: float
    width: float
    height: float


class Label(NamedTuple):
    """A text at some time."""

    text: str
    x: float
    y: float = 0.0

    @property
    def anchor(self) -> str:
        return "start" if self.x < WIDTH / 2 else "end"


def impact_chart(account: Account, seconds: Sequence[tuple[int, RequestCounts]]) -> str:
    """An SVG file. ``seconds`` has the tally of the requests that were sent in each second of the run."""
    moments = account.moments()
    times_s = [wall - account.incident.zero_wall for wall in moments.values()]
    begin_s = max(min(times_s) - MARGIN_S, min((second for second, _ in seconds), default=0))
    end_s = max([*times_s, *(second + 1 for second, _ in seconds)])
    if account.incident.mitigated_s is not None:
        end_s = min(end_s, max(times_s) + MARGIN_S)

    def x_of(at_s: float) -> float:
        return round(LEFT + (RIGHT - LEFT) * (at_s - begin_s) / max(1.0, end_s - begin_s), 1)

    step_s = max(1, math.ceil((end_s - begin_s) / BARS_MAX))
    periods: defaultdict[int, list[RequestCounts]] = defaultdict(list)
    for second, tally in seconds:
        if begin_s <= second < end_s:
            periods[second - (second - math.ceil(begin_s)) % step_s].append(tally)
    bars = []
    for at_s, tallies in periods.items():
        bars += _bars(total_of(tallies), x_of(at_s), x_of(min(end_s, at_s + step_s)) - x_of(at_s))
    marks = [
        Label(f"{name} {clock_of(wall)}", x_of(at_s), LINE * (number + 1))
        for number, ((name, wall), at_s) in enumerate(zip(moments.items(), times_s, strict=True))
    ]
    ticks_s = [begin_s + (end_s - begin_s) * number / (TICKS - 1) for number in range(TICKS)]
    ticks = [Label(clock_of(account.incident.zero_wall + at_s), x_of(at_s)) for at_s in ticks_s]
    return html("postmortem-chart", width=WIDTH, height=HEIGHT, bottom=BOTTOM, bars=bars, marks=marks, ticks=ticks)


def _bars(tally: RequestCounts, x: float, width: float) -> list[Bar]:
    """The shares of one period's requests, stacked from the bottom."""
    counts = {"failed": tally.failed, "slow": tally.slow, "good": tally.requests - tally.failed - tally.slow}
    bars, y = [], float(BOTTOM)
    for fate, count in counts.items():
        if count:
            height = (BOTTOM - TOP) * count / tally.requests
            y -= height
            bars.append(Bar(fate, x, round(y, 1), round(width, 1), round(height, 1)))
    return bars
