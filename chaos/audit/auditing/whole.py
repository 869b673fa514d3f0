"""Conducts a whole audit: discovers a project on its first private copy, and runs the series of experiments."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from statistics import fmean
from typing import NamedTuple, Protocol

from blackstart._shared.processors import usable_cores
from blackstart.claims import Stop
from blackstart.errors import Deviation, Interrupted
from chaos.audit.auditing.auditor import Auditor
from chaos.audit.auditing.controlling import Controls
from chaos.audit.auditing.copies import EXPERIMENTS_A_COPY, Copies, Fit, available_bytes, fit_of
from chaos.audit.auditing.queue import Estimates, Queue
from chaos.audit.auditing.scheduler import Turns
from chaos.audit.auditing.series import Series
from chaos.audit.controls import scope
from chaos.audit.controls.baseline import FlawWithoutFault
from chaos.audit.copy.sandbox import Sandbox
from chaos.audit.copy.startup import RECOVERY_S, usual_recovery_s
from chaos.audit.discovery.description import describe
from chaos.audit.discovery.survey import BaselineFails, Discovery
from chaos.audit.judging.findings import add_unclean_stops
from chaos.audit.model.layout import Layout, Traffic
from chaos.audit.model.rehearsals import Rehearsals
from chaos.audit.model.times import Times
from chaos.audit.planning import gaps
from chaos.audit.planning.gaps import Gap
from chaos.audit.planning.playbooks import AFTER_S, BEFORE_S
from chaos.audit.planning.series import Experiment, impossible, refuse_unmatched, selected, series
from chaos.audit.playing.runner import Runner
from chaos.audit.rehearsals.steps import refuse_steps_without_shell
from chaos.engine.stop import StopRequest
from reports.judges.audit import Audit, Finding, Untested
from reports.rundir.clock import boot_s

TIMEOUT_S = 10.0


class Limits(NamedTuple):
    """The limits that a user has set for an audit."""

    timeout_s: float = TIMEOUT_S
    recovery_s: float | None = None
    """By default, it depends on how long the copy takes to start."""
    budget_s: float = math.inf
    copies: int | None = None
    """By default, as many as fit."""
    requires_alerts: bool = False


class Source(Protocol):
    """A project, and the way to get private copies of it."""

    rehearsals: Rehearsals
    allowed: list[str]
    """The places outside that a copy may reach."""

    def first_copy(self) -> AbstractContextManager[Sandbox]:
        """Within the block, :meth:`copy` makes further ones."""
        ...

    def copy(self, stop: StopRequest) -> AbstractContextManager[Sandbox]: ...


class Display(NamedTuple):
    """Those who are told of an audit's progress."""

    discovered: Callable[[Audit], None] = lambda result: None
    experiment: Callable[[Experiment, Queue, int], None] = lambda experiment, queue, copies: None
    finding: Callable[[Finding], None] = lambda finding: None
    gap: Callable[[Untested], None] = lambda gap: None
    """Is told of an experiment that cannot be played, as soon as that is known."""


class Discovered(NamedTuple):
    """The first copy of a project, with what discovery and the controls have shown."""

    runner: Runner
    gaps: list[Gap]
    """Other than those of the controls."""
    controls: Controls


@contextmanager
def discovered(source: Source, traffic: Traffic, directory: Path, timeout_s: float) -> Iterator[Discovered]:
    """The first copy, started and looked at, with the controls for any fault. Its runs go below ``directory``."""
    with _first_runner(source, directory, timeout_s) as runner:
        discovery = Discovery(runner)
        discovery.run(traffic)
        copies = _fit(source, runner, discovery).busy if runner.layout.traffic.journeys else 1
        controls = Controls(runner, source.copy, copies)
        yield Discovered(runner, controls.play(None, discovery.gaps), controls)


@contextmanager
def _first_runner(source: Source, directory: Path, timeout_s: float) -> Iterator[Runner]:
    with source.first_copy() as sandbox:
        yield Runner(sandbox, directory, timeout_s)


def _fit(source: Source, runner: Runner, discovery: Discovery) -> Fit:
    """The first copy must be running."""
    if source.allowed:
        return Fit(1, 1)  # copies could meet in what they may reach
    memory_bytes, within_s = runner.sandbox.memory_bytes(), runner.layout.traffic.within_s()
    return fit_of(discovery.baseline.cores, memory_bytes, usable_cores(), available_bytes(), within_s)


@dataclass
class WholeAudit:
    """One audit, which fills in its ``result``. ``only`` are the patterns that select experiments."""

    source: Source
    traffic: Traffic
    only: Sequence[str]
    limits: Limits
    result: Audit
    display: Display

    def __post_init__(self) -> None:
        self._times = Times()
        self._impossible: set[Experiment] = set()

    def run(self) -> None:
        """However the audit ends, the result has a verdict, and what was found until then."""
        began_s, result = boot_s(), self.result
        stop: Stop | None = Stop("aborted", "Blackstart itself failed")
        try:
            self._run(began_s + self.limits.budget_s)
            stop = None
        except (KeyboardInterrupt, Interrupted, Deviation) as error:
            stop = _stop_for(error, result)
            if not (result.services or result.findings):
                raise
            result.untested.append(Untested("untested:rest", f"the audit ended early: {stop.reason}", blocks=True))
        finally:
            self._times.end()
            result.seconds, result.times = round(boot_s() - began_s, 1), self._times.phases
            result.conclude(stop)

    def _run(self, deadline_s: float) -> None:
        self._times.begin("images")
        self._note_impossible(self.traffic, is_found=False)
        with _first_runner(self.source, Path(self.result.directory), self.limits.timeout_s) as runner:
            runner.times = self._times
            discovery = Discovery(runner)
            discovery.run(self.traffic, partial(self._note_impossible, is_found=True))
            if (backup := self.source.rehearsals.backup) is not None:  # now, since the controls take minutes
                refuse_steps_without_shell(runner.sandbox, backup)
            self._note_impossible(runner.layout.traffic, is_found=True)  # the baseline may have dropped routes
            runner.layout.rehearsals = self.source.rehearsals
            experiments = self._experiments(runner.layout)
            has_controls = scope.needs_journeys(runner.layout, experiments)
            fit = Fit(self.limits.copies or 1, self.limits.copies or 1)
            if not self.limits.copies and (has_controls or len(experiments) >= 2 * EXPERIMENTS_A_COPY):
                fit = _fit(self.source, runner, discovery)
            self._prepare(runner, discovery, experiments, fit.busy)
            experiments = self._experiments(runner.layout)  # the controls have decided which look for lost data
            if not self.limits.copies:
                fit = fit.for_only(len(experiments))
            self._play(runner, discovery, experiments, fit, deadline_s)
            self._times.begin("removal")
            add_unclean_stops(self.result, runner.unclean_stops())

    def _note_impossible(self, traffic: Traffic, *, is_found: bool) -> None:
        for experiment, why in impossible(self.source.rehearsals, traffic, is_found=is_found).items():
            if experiment not in self._impossible and (not self.only or any(map(experiment.matches, self.only))):
                self._impossible.add(experiment)
                gap = Untested(f"untested:{experiment.name}", f"{experiment.name} cannot be played: {why}", blocks=True)
                self.result.untested.append(gap)
                self.display.gap(gap)
        names = {experiment.name for experiment in self._impossible}
        if self.only and names.issuperset(self.only):
            raise Deviation("--only names nothing that can be played")

    def _prepare(self, runner: Runner, discovery: Discovery, experiments: Sequence[Experiment], copies: int) -> None:
        """Play the controls, and add to the result all that is known before the first experiment."""
        result, layout = self.result, runner.layout
        controls = Controls(runner, self.source.copy, copies)
        if scope.needs_journeys(layout, experiments):
            self._times.begin("controls")
        elif experiments:
            runner.keep_template()
        known = controls.play(experiments, discovery.gaps) + controls.gaps
        describe(result, layout, runner.sandbox.project)
        result.controls = controls.played
        result.untested += [gap.as_untested(self.only) for gap in gaps.by_cause(known, result.accepted)]
        if left_out := len(series(layout)) - len(experiments) - len(self._impossible):
            result.untested.append(Untested("untested:only", f"--only leaves out {left_out} of the experiments"))
        if layout.monitoring is not None:
            layout.monitoring = replace(layout.monitoring, pages=result.pages)
        if self.limits.requires_alerts and layout.monitoring is None:
            why = "--require-alerts needs a Prometheus with alerting rules in the project, and a load"
            result.untested.append(Untested("untested:required-alerts", why, blocks=True))
        self.display.discovered(result)

    def _experiments(self, layout: Layout) -> list[Experiment]:
        everything = series(layout)
        refuse_unmatched(everything, self.only)
        return [one for one in selected(everything, self.only, layout) if one not in self._impossible]

    def _play(
        self, runner: Runner, discovery: Discovery, experiments: Sequence[Experiment], fit: Fit, deadline_s: float
    ) -> None:
        result, limits, say, copies = self.result, self.limits, runner.sandbox.say, fit.copies
        recovery_s = limits.recovery_s or usual_recovery_s(runner.start_s)
        if limits.recovery_s is None and recovery_s > RECOVERY_S:
            say(f"the copy took {runner.start_s:.0f} s to start, so recovery may take {recovery_s:.0f} s")
        if copies > 1:
            say(f"playing on {copies} copies side by side")
        # A run takes as long as the baseline to begin and end, and the services that it strikes must start again.
        overhead_s = max(0.0, discovery.baseline_s - BEFORE_S - AFTER_S) + fmean(self._times.fresh_starts_s or [0.0])
        turns = Turns(deadline_s, fit.busy)

        def new_auditor(runner: Runner) -> Auditor:
            auditor = Auditor(runner, result, recovery_s, self.display.finding, turns)
            auditor.requires_alerts = limits.requires_alerts
            return auditor

        def announce(experiment: Experiment) -> None:
            self.display.experiment(experiment, played.queue, copies)

        played = Series(experiments, Estimates(runner, overhead_s), deadline_s, new_auditor, announce)
        pool = Copies(runner, self.source.copy, turns, played.work_on, played.queue.has_work)
        self._times.begin("experiments")
        try:
            pool.play(copies)
        finally:
            played.settle_the_rest(runner)
            result.copies = pool.used
            # Whichever copy was quicker, the tables have the order of the series.
            places = {experiment.name: number for number, experiment in enumerate(experiments)}
            result.experiments.sort(key=lambda one: (places.get(one.name.removesuffix(":safe"), 0), one.name))
            result.alerts.sort(key=lambda outcome: places[outcome.name])
        result.untested += gaps.of_budget(played.queue.left, runner.layout)
        result.beyond_budget = len(played.queue.left)


def _stop_for(error: BaseException, result: Audit) -> Stop:
    """Why the audit has ended early. What a copy that does not work has printed goes into the result."""
    if not isinstance(error, Deviation):
        return Stop("interrupted", str(error) or "a person stopped it")
    if isinstance(error, FlawWithoutFault):
        result.add(error.finding)
        return Stop("aborted", "writes go wrong without any fault, so no fault can be judged")
    result.log = error.hint or ""
    if isinstance(error, BaselineFails) and error.run:
        result.run = error.run
        error.hint = f"{result.log}\nThe whole logs are in {result.directory}/{error.run}/nodes.".lstrip()
    if isinstance(error, BaselineFails) and error.was_host_busy:
        error.message = f"{error.message.rstrip('.')}; other processes kept this machine busy meanwhile"
    return Stop("aborted", error.message)
