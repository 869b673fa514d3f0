"""Lists stored runs, and reads from each the key figures by which runs are compared, such as recovery times.

`blackstart compare` and `blackstart trend` both read runs here, from ``verdict.json`` alone. Runs of every release
open: what one did not record has no number, and a text that says so.
"""

from __future__ import annotations

import math
import re
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import NamedTuple

from blackstart._shared.phrases import latency, percent, seconds, span
from reports.judges.alerts.grading import UNNOTICED
from reports.judges.drill.steps import STEPS as RESPONSE_STEPS
from reports.judges.drill.steps import ResponseStep
from reports.judges.lost_writes import write_total
from reports.judges.review.alarms import mistakes
from reports.rundir import Recovery, RunDir, RunDirError, Verdict

SUITES = "*Z-suite-*"
NOT_RECORDED = "not recorded"
NOT_IN_THIS_RUN = "not in this run"
STEPS = (
    ("detected", "Detected", "always healthy"),
    ("writes", "Writes back", "never stopped"),
    ("copies", "Three durable copies", "never fewer"),
    ("whole", "Fully replicated", "all along"),
)
"""The steps of a recovery: their field, their title, and what is said where the partition never lost it."""
PLACEHOLDER = re.compile(r"\{(\w+)\}")
"""The key of a figure in a playbook's headline."""


class FigureValue(NamedTuple):
    """A metric's value and text in one run. ``number`` is infinite if the event never occurred, None if unknown."""

    number: float | None
    text: str


class Figure(NamedTuple):
    """A metric on which runs are compared, and how to read it from a verdict. ``share`` and ``least`` are the relative
    and absolute tolerance between runs, applied to :meth:`cost`."""

    key: str
    title: str
    read: Callable[[Verdict], FigureValue]
    share: float = 0.0
    least: float = 0.0
    good_share: bool = False
    """The figure is a success ratio, so its cost is 1 minus it."""
    erratic: bool = False
    """Too noisy to compare between only two runs."""

    def cost(self, number: float) -> float:
        """Convert a value of this metric so that lower is better: a success rate becomes a failure rate."""
        return 1.0 - number if self.good_share else number

    @property
    def exact(self) -> bool:
        """Whether this metric is compared between runs without any tolerance."""
        return not self.share and not self.least


def files_by_time(out: Path, name: str, *, newest_first: bool) -> list[Path]:
    """The files of this name in the runs below ``out``, also in those of suites. A run's name begins with its time."""
    files = [*out.glob(f"*/{name}"), *out.glob(f"{SUITES}/*/{name}")]
    return sorted(files, key=lambda path: path.parent.name, reverse=newest_first)


def stored(out: Path, *, newest_first: bool = False) -> Iterator[tuple[Path, Verdict | RunDirError]]:
    """Every judged run below ``out`` by time, with its verdict, or with the reason why that cannot be read."""
    for path in files_by_time(out, "verdict.json", newest_first=newest_first):
        try:
            verdict = RunDir(path.parent, 0.0).read_verdict()
        except RunDirError as error:
            yield path.parent, error
        else:
            if verdict is not None:
                yield path.parent, verdict


def _known(number: float | None, text: Callable[[float], str]) -> FigureValue:
    return FigureValue(None, NOT_RECORDED) if number is None else FigureValue(number, text(number))


def _availability(verdict: Verdict) -> FigureValue:
    return _known(verdict.availability.overall, percent)


def _p50(verdict: Verdict) -> FigureValue:
    return _known(verdict.load.p50_ms, latency)


def _p99(verdict: Verdict) -> FigureValue:
    return _known(verdict.load.p99_ms, latency)


def _lost(verdict: Verdict) -> FigureValue:
    if verdict.incident is not None:
        return _known(verdict.incident.lost_writes, "{:,}".format)
    total = write_total(verdict.checks)
    if total is None:
        return FigureValue(None, NOT_RECORDED)
    return FigureValue(None, "not known") if total.known_lost is None else FigureValue(total.lost, f"{total.lost:,}")


COUNTED = ("durability", "alarms")
"""Checks that are shown as counts, not as passed or failed."""


def of_check(name: str) -> Figure:

    def read(verdict: Verdict) -> FigureValue:
        result = next((check.result for check in verdict.checks if check.name == name), NOT_RECORDED)
        return FigureValue({"ok": 0, "failed": 1}.get(result), result)

    return Figure(f"check {name}", f"check {name}", read)


def failed_checks(*verdicts: Verdict) -> list[Figure]:
    """Build a comparison metric for each check that failed in any of these runs, except those in :data:`COUNTED`."""
    names = (check.name for verdict in verdicts for check in verdict.checks if check.result == "failed")
    return [of_check(name) for name in dict.fromkeys(names) if name not in COUNTED]


# --- recovery: the worst of all faults, and of all partitions that a fault struck -------------------------------------


def recovery_step(name: str, kept: str, verdict: Verdict) -> FigureValue:
    """The worst time of one recovery step. ``kept`` is the text for a run in which no fault made it necessary."""
    moments = [outage.lasted_s for outage in verdict.stray_outages] if name == "writes" else []
    if not verdict.recovery and not moments:
        return FigureValue(None, "no fault")
    moments += [moment for recovery in verdict.recovery if (moment := _after(recovery, name)) is not None]
    worst = max(moments, default=None)
    if worst == math.inf:
        # A run that was ended early says nothing about what came later.
        return FigureValue(worst if verdict.ended == "completed" else None, NOT_IN_THIS_RUN)
    if worst != 0:
        return _known(worst, seconds)
    if name == "writes" and not verdict.load.has_writes:
        return FigureValue(None, "no writes")
    return FigureValue(0.0, kept)


def _after(recovery: Recovery, name: str) -> float | None:
    """Seconds from a fault until the last partition reached recovery step ``name``; 0 if none was affected."""
    chains = [chain for chain in (recovery.worst, recovery.typical) if chain is not None]
    steps = [getattr(chain, name) for chain in chains]
    if any(step.state == "never" for step in steps):
        return math.inf
    if name in ("detected", "writes"):
        if recovery.struck is None:  # of a release that recorded no single partitions
            return recovery.detected_s if name == "detected" else recovery.writes_stopped_s
        known = [step.after_s or 0.0 for step in steps if step.state != "unknown"]
        return max(known, default=None if steps else 0.0)
    last = recovery.redundancy_s if name == "copies" else recovery.whole_s
    if last is not None:
        return last
    if name == "copies" and recovery.redundancy_lost is not None:
        return math.inf if recovery.redundancy_lost else 0.0
    return None if recovery.struck is None else 0.0


# --- alarms -----------------------------------------------------------------------------------------------------------


def _alarms(kind: str) -> Callable[[Verdict], FigureValue]:
    """Return a function that counts a verdict's alarms with a mistake of this ``kind``, such as missed or false."""

    def read(verdict: Verdict) -> FigureValue:
        if verdict.canaries is None:
            return FigureValue(None, NOT_RECORDED)
        wrong = {mistake.alarm for mistake in mistakes(verdict) if mistake.kind == kind}
        return FigureValue(len(wrong), str(len(wrong)))

    return read


def _elections(needless: bool) -> Callable[[Verdict], FigureValue]:
    def read(verdict: Verdict) -> FigureValue:
        if verdict.elections is None:
            return FigureValue(None, NOT_RECORDED)
        count = sum(election.needless or not needless for election in verdict.elections)
        return FigureValue(count, f"{count:,}")

    return read


def _response(step: ResponseStep, verdict: Verdict) -> FigureValue:
    incident = verdict.incident
    if incident is None or incident.harm_s is None:
        return FigureValue(None, NOT_RECORDED)
    if (took_s := step.took_s(incident)) is not None:
        return FigureValue(took_s, span(took_s))
    if not step.is_measured(incident):
        return FigureValue(None, NOT_RECORDED)
    return FigureValue(math.inf, "never") if incident.is_over else FigureValue(None, NOT_IN_THIS_RUN)


def _failed(verdict: Verdict) -> FigureValue:
    return _known(verdict.incident.failed if verdict.incident else None, "{:,}".format)


_MARGINS = {"detected": (0.25, 2.5), "writes": (0.25, 0.5), "copies": (0.25, 1.0), "whole": (0.1, 3.0)}
"""``share`` and ``least`` of each link of the chain. A disk that fills up shows some seconds sooner or later, and
most of the time until full replication is the fault's duration."""


def _alerted(verdict: Verdict) -> FigureValue:
    """The longest time from a fault's harm to an alert."""
    grades = verdict.alerts.faults if verdict.alerts else []
    if any(grade.grade in UNNOTICED for grade in grades):
        return FigureValue(math.inf, "never")
    return _known(max((grade.delay_s for grade in grades if grade.delay_s is not None), default=None), seconds)


FIGURES = (
    Figure("availability", "availability of the load", _availability, share=0.5, least=0.002, good_share=True),
    Figure("lost_writes", "acknowledged writes lost", _lost),
    *(Figure(name, title.lower(), partial(recovery_step, name, kept), *_MARGINS[name]) for name, title, kept in STEPS),
    Figure("p50_ms", "median latency", _p50, share=1.0, least=1.0),
    # Where faults hold up about one request in a hundred, this one is among those in some runs, and not in others.
    Figure("p99_ms", "99th percentile", _p99, share=0.5, least=5.0, erratic=True),
    Figure("elections", "elections", _elections(False), share=0.5, least=3),
    Figure("needless_elections", "elections without a cause", _elections(True), share=0.5, least=1),
    *(Figure(f"alarms_{kind}", f"alarms {kind}", _alarms(kind)) for kind in ("early", "late", "missed", "false")),
)
"""All figures, in the order of the table. Margins are what runs of one playbook with different seeds need."""
RESPONSE_FIGURES = tuple(
    Figure(f"time_to_{step.key}", step.title.lower(), partial(_response, step), share=0.25, least=5.0)
    for step in RESPONSE_STEPS
)
DRILL_FIGURES = (*RESPONSE_FIGURES, Figure("failed_requests", "requests failed in the incident", _failed, 0.25, 10))
ALERTED = Figure("alerted", "from harm to an alert", _alerted, share=0.5, least=15.0, erratic=True)
FIGURES_BY_KEY = {figure.key: figure for figure in (*FIGURES, *DRILL_FIGURES, ALERTED)}


def figures_of(*verdicts: Verdict) -> tuple[Figure, ...]:
    """Those on which these runs are compared."""
    if any(verdict.incident is not None for verdict in verdicts):
        return (*DRILL_FIGURES, *FIGURES)
    return (*FIGURES, ALERTED) if any(verdict.alerts for verdict in verdicts) else FIGURES


def with_figures(text: str, verdict: Verdict) -> str:
    """Replace each placeholder with the figure that the run has measured."""

    def measured(match: re.Match[str]) -> str:
        figure = FIGURES_BY_KEY.get(match[1])
        if figure is None:  # of a later release
            return NOT_RECORDED
        return figure.read(verdict).text

    return PLACEHOLDER.sub(measured, text)
