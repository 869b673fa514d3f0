"""The trend report of a playbook's runs over time: one HTML file that opens offline, and a summary for the terminal.

Everything is drawn so that less is better: seconds until the database had recovered, and the share of the load that got
no good answer. Each runtime has a drawing of its own, because a simulated second is none of a container's.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import groupby
from pathlib import Path
from typing import NamedTuple

from blackstart._shared.phrases import counted, seconds
from reports.judges.comparing import regressions
from reports.judges.comparing.figures import (
    ALERTED,
    FIGURES,
    FIGURES_BY_KEY,
    RESPONSE_FIGURES,
    SUITES,
    Figure,
    FigureValue,
)
from reports.render.charts import nice_ceiling
from reports.render.layout import html, script, style
from reports.rundir import Verdict

DRAWN = tuple(figure for figure in FIGURES if figure.key in ("availability", "writes", "copies", "whole"))
"""Recovery and availability."""
TITLES = {"availability": "Load without a good answer"}
"""Titles of the figures that are drawn as their complement."""
ENDINGS = {"passed": "passed", "failed": "failed", "invalid": "proved nothing"}


class Column(NamedTuple):
    """A column of the trend report's table of runs. A phone shows only the essential ones."""

    key: str
    title: str
    is_essential: bool = False


COLUMNS: tuple[Column, ...] = (
    Column("availability", "Load answered", is_essential=True),
    Column("lost_writes", "Writes lost"),
    Column("detected", "Detected"),
    Column("writes", "Writes back", is_essential=True),
    Column("copies", "Three durable copies"),
    Column("whole", "Fully replicated", is_essential=True),
)
COLUMNS_OF_DRILLS = (
    Column("time_to_alert", "To alert"),
    Column("time_to_acknowledged", "To acknowledge", is_essential=True),
    Column("time_to_cause", "To cause"),
    Column("time_to_mitigated", "To mitigate", is_essential=True),
    Column("failed_requests", "Requests failed"),
    Column("lost_writes", "Writes lost", is_essential=True),
)


@dataclass(frozen=True, slots=True)
class Point:
    """One run in a trend report: its directory, verdict and metric values."""

    path: Path
    verdict: Verdict
    values: dict[str, FigureValue]

    @property
    def when(self) -> str:
        """The run's start time to the minute, or its directory name if none was recorded."""
        return self.verdict.started[:16].replace("T", " ") or self.path.name

    @property
    def link(self) -> str:
        """The way to its directory from that of all runs."""
        return f"{self.path.parent.name}/{self.path.name}" if self.path.parent.match(SUITES) else self.path.name

    @property
    def commit(self) -> str:
        """The run's short commit hash, with a star if there were uncommitted changes."""
        commit = self.verdict.commit
        if commit.endswith(regressions.DIRTY):
            return f"{commit[:7]}*"
        return commit[:7]

    def cell(self, key: str) -> str:
        """The text of metric ``key`` for a table cell, with a no-break space between number and unit."""
        text = self.values[key].text
        if text[:1].isdigit():
            return text.replace(" ", "\N{NO-BREAK SPACE}")
        return text


@dataclass(frozen=True, slots=True)
class Bar:
    """A trend chart's bar for one metric of one run: its height in percent, and its tooltip."""

    height: float
    kind: str
    """The run's verdict; ``never`` if the measured event did not occur, ``none`` if unknown."""
    tooltip: str


@dataclass(frozen=True, slots=True)
class TrendPanel:
    """A bar chart of one metric over the runs on one runtime. ``top`` labels the upper end of its scale."""

    title: str
    top: str
    bars: tuple[Bar, ...]
    told: str


@dataclass(frozen=True, slots=True)
class Section:
    """The trend page's section for one runtime: its runs, charts, and commits with their consecutive run counts."""

    runtime: str
    summary: str
    panels: tuple[TrendPanel, ...]
    commits: tuple[tuple[str, int], ...]
    points: tuple[Point, ...]
    columns: Sequence[Column]


def point(path: Path, verdict: Verdict) -> Point:
    """Build a run's entry in the trend report by reading all key metrics from its verdict."""
    return Point(path, verdict, {key: figure.read(verdict) for key, figure in FIGURES_BY_KEY.items()})


def page(playbook: str, points: Sequence[Point]) -> str:
    """Render the HTML trend page for a playbook's runs, given oldest first. It belongs beside their directories."""
    titles = [point.verdict.title for point in points if point.verdict.title]
    return html(
        "trend",
        title=(titles or [playbook])[-1],
        playbook=playbook,
        runs=counted(len(points), "run"),
        headline=latest(points),
        sections=sections(points),
        style=style("report.css", "trend.css"),
        script=script(),
    )


def latest(points: Sequence[Point]) -> str:
    """Describe whether the latest run regressed compared with earlier runs on the same runtime."""
    last = points[-1].verdict
    earlier = [point.verdict for point in points[:-1] if point.verdict.runtime == last.runtime]
    ending = ENDINGS.get(last.verdict, f"was {last.verdict}")
    return f"The latest run {ending}. {_comparison(last, earlier)}"


def _comparison(last: Verdict, earlier: Sequence[Verdict]) -> str:
    if not earlier:
        return "There is no earlier run to compare with."
    passed = [verdict for verdict in earlier if verdict.verdict == "passed"]
    *alike, usual = passed[-regressions.LIKE_MAX :] or earlier
    if not regressions.comparable(usual, last, alike):
        return "Too few runs had the same faults for a comparison."
    worse = regressions.worse(regressions.compare(usual, last, alike))
    if not worse:
        return f"It was no worse than {'those' if alike else 'the one'} before it."
    against = "the one before it"
    if alike:
        against = f"any of the {len(alike) + 1} before it"
    if passed:
        against += " that passed"
    return f"It was worse than {against}: {worse}."


def sections(points: Sequence[Point]) -> list[Section]:
    """Group the runs into one trend section per runtime, that of the latest run first."""
    by_runtime: dict[str, list[Point]] = {}
    for point in reversed(points):
        by_runtime.setdefault(point.verdict.runtime, []).insert(0, point)
    return [_section(runtime, own) for runtime, own in by_runtime.items()]


def _section(runtime: str, points: Sequence[Point]) -> Section:
    passed = sum(point.verdict.verdict == "passed" for point in points)
    drawn, columns = DRAWN, COLUMNS
    if any(point.verdict.incident for point in points):
        drawn, columns = RESPONSE_FIGURES, COLUMNS_OF_DRILLS
    elif any(point.verdict.alerts for point in points):
        drawn, columns = (ALERTED, *DRAWN), (Column(ALERTED.key, "Alerted", is_essential=True), *COLUMNS)
    by_commit = groupby(point.commit for point in points)
    return Section(
        runtime or "unknown runtime",
        f"{passed} of {counted(len(points), 'run')} passed",
        tuple(_panel(figure, points) for figure in drawn),
        tuple((commit, len(list(runs))) for commit, runs in by_commit),
        tuple(reversed(points)),
        columns,
    )


def _panel(figure: Figure, points: Sequence[Point]) -> TrendPanel:
    costs = costs_of(figure, points)
    known = sorted(cost for cost in costs if cost is not None)
    top = nice_ceiling(max(filter(math.isfinite, known), default=0.0))
    bars = tuple(_bar(point, figure, cost, top) for point, cost in zip(points, costs, strict=True))
    told = "not recorded"
    if known:
        median = _cost_text(figure, known[(len(known) - 1) // 2])
        told = f"median {median}, latest run: {figure.title} {points[-1].values[figure.key].text}"
    return TrendPanel(TITLES.get(figure.key, figure.title.capitalize()), _cost_text(figure, top), bars, told)


def costs_of(figure: Figure, points: Sequence[Point]) -> list[float | None]:
    """Each run's value of a metric, converted so that lower is better; None where unknown."""
    costs: list[float | None] = []
    for point in points:
        number = point.values[figure.key].number
        costs.append(None if number is None else figure.cost(number))
    return costs


def _cost_text(figure: Figure, cost: float) -> str:
    if cost == math.inf:
        return "never"
    if figure.good_share:
        return f"{cost * 100:.3g} %"
    return seconds(cost)


def _bar(point: Point, figure: Figure, cost: float | None, top: float) -> Bar:
    run = f"{point.when}, {point.commit or 'unknown commit'}, {point.verdict.verdict}"
    tooltip = f"{run}: {figure.title} {point.values[figure.key].text}"
    if cost is None:
        return Bar(100.0, "none", tooltip)
    if cost == math.inf:
        return Bar(100.0, "never", tooltip)
    return Bar(round(100 * cost / top, 2), point.verdict.verdict, tooltip)
