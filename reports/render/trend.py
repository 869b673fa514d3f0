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

from markupsafe import Markup

from reports import regressions
from reports.figures import FIGURES, Figure, FigureValue
from reports.phrases import counted, seconds
from reports.render.page import TEMPLATES, environment, style
from reports.rundir import Verdict

DRAWN = tuple(figure for figure in FIGURES if figure.key in ("availability", "writes", "copies", "whole"))
"""Recovery and availability."""
TITLES = {"availability": "Load without a good answer"}
"""Titles of the figures that are drawn as their complement."""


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
    def commit(self) -> str:
        """The run's short commit hash, with a star if there were uncommitted changes."""
        commit = self.verdict.commit
        return commit[:7] + ("*" if commit.endswith(regressions.DIRTY) else "")

    def cell(self, key: str) -> str:
        """The text of metric ``key`` for a table cell, with a no-break space between number and unit."""
        text = self.values[key].text
        return text.replace(" ", "\N{NO-BREAK SPACE}") if text[:1].isdigit() else text


@dataclass(frozen=True, slots=True)
class Bar:
    """A trend chart's bar for one metric of one run: its height in percent, and its tooltip."""

    height: float
    kind: str
    """The run's verdict; ``never`` if the measured event did not occur, ``none`` if unknown."""
    said: str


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


def point(path: Path, verdict: Verdict) -> Point:
    """Build a run's entry in the trend report by reading all key metrics from its verdict."""
    return Point(path, verdict, {figure.key: figure.read(verdict) for figure in FIGURES})


def page(playbook: str, points: Sequence[Point]) -> str:
    """Render the HTML trend page for a playbook's runs, given oldest first. It belongs beside their directories."""
    page = environment().get_template("trend.html.j2")
    return page.render(
        title=next((p.verdict.title for p in reversed(points) if p.verdict.title), playbook),
        playbook=playbook,
        runs=counted(len(points), "run"),
        headline=latest(points),
        sections=sections(points),
        style=style("report.css", "trend.css"),
        script=Markup((TEMPLATES / "report.js").read_text()),
    )


def latest(points: Sequence[Point]) -> str:
    """Describe whether the latest run regressed compared with earlier runs on the same runtime."""
    last = points[-1].verdict
    before = [point.verdict for point in points[:-1] if point.verdict.runtime == last.runtime]
    if not before:
        return f"The latest run {_ended(last)}. There is no earlier run to compare with."
    *like, usual = [verdict for verdict in before if verdict.verdict == "passed"][-regressions.LIKE_MAX :] or before
    if not regressions.comparable(usual, last, like):
        return f"The latest run {_ended(last)}. Too few runs had the same faults for a comparison."
    worse = regressions.worse(regressions.compare(usual, last, like))
    if worse:
        which = "before it that passed" if usual.verdict == "passed" else "before it"
        against = f"any of the {len(like) + 1} {which}" if like else f"the one {which}"
        return f"The latest run {_ended(last)}. It was worse than {against}: {worse}."
    return f"The latest run {_ended(last)}. It was no worse than {'those' if like else 'the one'} before it."


def _ended(verdict: Verdict) -> str:
    return {"passed": "passed", "failed": "failed", "invalid": "proved nothing"}.get(
        verdict.verdict, f"was {verdict.verdict}"
    )


def sections(points: Sequence[Point]) -> list[Section]:
    """Group the runs into one trend section per runtime, that of the latest run first."""
    runtimes = dict.fromkeys(point.verdict.runtime for point in reversed(points))
    return [_section(name, [point for point in points if point.verdict.runtime == name]) for name in runtimes]


def _section(runtime: str, points: Sequence[Point]) -> Section:
    passed = sum(point.verdict.verdict == "passed" for point in points)
    return Section(
        runtime or "unknown runtime",
        f"{passed} of {counted(len(points), 'run')} passed",
        tuple(_panel(figure, points) for figure in DRAWN),
        tuple((commit, len(list(runs))) for commit, runs in groupby(point.commit for point in points)),
        tuple(reversed(points)),
    )


def _panel(figure: Figure, points: Sequence[Point]) -> TrendPanel:
    costs = costs_of(figure, points)
    top = ceiling(max((cost for cost in costs if cost is not None and cost != math.inf), default=0.0))
    text = _missing if figure.good_share else seconds
    bars = tuple(_bar(point, figure, cost, top) for point, cost in zip(points, costs, strict=True))
    known = sorted(cost for cost in costs if cost is not None)
    told = "not recorded"
    if known:
        middle, last = known[(len(known) - 1) // 2], points[-1].values[figure.key].text
        told = f"median {text(middle) if middle != math.inf else 'never'}, latest run: {figure.title} {last}"
    return TrendPanel(TITLES.get(figure.key, figure.title.capitalize()), text(top), bars, told)


def costs_of(figure: Figure, points: Sequence[Point]) -> list[float | None]:
    """Each run's value of a metric, converted so that lower is better; None where unknown."""
    numbers = [point.values[figure.key].number for point in points]
    return [None if number is None else figure.cost(number) for number in numbers]


def _missing(share: float) -> str:
    return f"{share * 100:.3g} %"


def _bar(point: Point, figure: Figure, cost: float | None, top: float) -> Bar:
    said = f"{point.when}, {point.commit or 'unknown commit'}, {point.verdict.verdict}: "
    said += f"{figure.title} {point.values[figure.key].text}"
    if cost is None or cost == math.inf:
        return Bar(100.0, "none" if cost is None else "never", said)
    return Bar(round(100 * cost / top, 2), point.verdict.verdict, said)


def ceiling(value: float) -> float:
    """The next round number, for the upper edge of a drawing."""
    if value <= 0:
        return 1.0
    unit = 10.0 ** math.floor(math.log10(value))
    return next(unit * step for step in (1, 1.5, 2, 3, 4, 5, 6, 8, 10) if unit * step >= value * 0.999999)
