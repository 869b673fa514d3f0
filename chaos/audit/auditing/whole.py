"""Conducts a whole audit: discovers a project on its first private copy, and runs the series of experiments."""

from __future__ import annotations

import math
import os
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import NamedTuple, Protocol

from blackstart._shared.processors import usable_cores
from blackstart.claims import Stop
from blackstart.errors import Deviation, Interrupted
from chaos.audit.auditing.auditor import Auditor
from chaos.audit.auditing.copies import Copies, Queue, available_bytes, copies_for, queue_of
from chaos.audit.auditing.scheduler import Turns
from chaos.audit.controls.baseline import FlawWithoutFault
from chaos.audit.copy.sandbox import Sandbox
from chaos.audit.copy.startup import RECOVERY_S, usual_recovery_s
from chaos.audit.discovery.description import describe
from chaos.audit.discovery.survey import BaselineFails, Discovery
from chaos.audit.judging.errors import is_client_error
from chaos.audit.judging.findings import add_unclean_stops
from chaos.audit.model.layout import Traffic
from chaos.audit.model.rehearsals import Rehearsals
from chaos.audit.planning import gaps
from chaos.audit.planning.series import Experiment, refuse_unmatched, selected, series
from chaos.audit.playing.evidence import processors
from chaos.audit.playing.runner import Runner
from chaos.audit.rehearsals.steps import refuse_steps_without_shell
from chaos.engine.stop import StopRequest
from chaos.systems.troubles import LoadFails
from reports.audit.result import Audit, Finding, Untested
from reports.phrases import counted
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


@contextmanager
def discovered(
    source: Source, traffic: Traffic, directory: Path, timeout_s: float
) -> Iterator[tuple[Runner, Discovery]]:
    """The first copy, started and looked at. Its runs go below ``directory``."""
    with source.first_copy() as sandbox:
        if (backup := source.rehearsals.backup) is not None:  # now, since discovery takes minutes
            refuse_steps_without_shell(sandbox, backup)
        runner = Runner(sandbox, directory, timeout_s)
        discovery = Discovery(runner)
        discovery.run(traffic)
        runner.layout.rehearsals = source.rehearsals
        yield runner, discovery


@dataclass
class WholeAudit:
    """One audit, which fills in its ``result``. ``only`` are the patterns that select experiments."""

    source: Source
    traffic: Traffic
    only: Sequence[str]
    limits: Limits
    result: Audit
    display: Display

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
            result.seconds = round(boot_s() - began_s, 1)
            result.conclude(stop)

    def _run(self, deadline_s: float) -> None:
        result, directory = self.result, Path(self.result.directory)
        with discovered(self.source, self.traffic, directory, self.limits.timeout_s) as (runner, discovery):
            describe(result, runner.layout, runner.sandbox.project)
            result.controls = discovery.controls
            result.untested += [gap.as_untested(self.only) for gap in gaps.by_cause(discovery.gaps, result.accepted)]
            if runner.layout.monitoring is not None:
                runner.layout.monitoring = replace(runner.layout.monitoring, pages=result.pages)
            if self.limits.requires_alerts and runner.layout.monitoring is None:
                why = "--require-alerts needs a Prometheus with alerting rules in the project, and a load"
                result.untested.append(Untested("untested:required-alerts", why, blocks=True))
            self.display.discovered(result)
            experiments = self._experiments(runner)
            copies = self.limits.copies or self._fitting_copies(runner, discovery, len(experiments))
            self._play(runner, experiments, copies, deadline_s)
            add_unclean_stops(result, runner.unclean_stops())

    def _experiments(self, runner: Runner) -> list[Experiment]:
        everything = series(runner.layout)
        refuse_unmatched(everything, self.only)
        experiments = selected(everything, self.only, runner.layout)
        if left_out := len(everything) - len(experiments):
            self.result.untested.append(Untested("untested:only", f"--only leaves out {left_out} of the experiments"))
        return experiments

    def _fitting_copies(self, runner: Runner, discovery: Discovery, experiments: int) -> int:
        if self.source.allowed:
            return 1  # copies could meet in what they may reach
        memory_bytes = runner.sandbox.memory_bytes()
        return copies_for(experiments, discovery.baseline.cores, memory_bytes, usable_cores(), available_bytes())

    def _play(self, runner: Runner, experiments: Sequence[Experiment], count: int, deadline_s: float) -> None:
        result, limits, say = self.result, self.limits, runner.sandbox.say
        queue = queue_of(experiments, runner, deadline_s)
        recovery_s = limits.recovery_s or usual_recovery_s(runner.start_s)
        if limits.recovery_s is None and recovery_s > RECOVERY_S:
            say(f"the copy took {runner.start_s:.0f} s to start, so recovery may take {recovery_s:.0f} s")

        def new_auditor(runner: Runner, turns: Turns) -> Auditor:
            auditor = Auditor(runner, result, recovery_s, self.display.finding, turns)
            auditor.requires_alerts = limits.requires_alerts
            return auditor

        def announce(experiment: Experiment) -> None:
            self.display.experiment(experiment, queue, count)

        copies = Copies(runner, queue, self.source.copy, new_auditor, announce)
        if count > 1:
            say(f"playing on {count} copies side by side")
        try:
            copies.play(count)
        finally:
            result.copies = copies.used
            # Whichever copy was quicker, the tables have the order of the series.
            places = {experiment.name: number for number, experiment in enumerate(experiments)}
            result.experiments.sort(key=lambda outcome: places.get(outcome.name.removesuffix(":safe"), 0))
            result.alerts.sort(key=lambda outcome: places[outcome.name])
        result.untested += gaps.of_budget(queue.left, runner.layout)
        result.beyond_budget = len(queue.left)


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
    load, cores = os.getloadavg()[0], processors()
    is_refusal = isinstance(error, LoadFails) and is_client_error(error.request_error)
    if load >= cores and not is_refusal:
        busy = f"this machine was busy, with a load average of {load:.1f} on {counted(cores, 'processor')}"
        error.message = f"{error.message.rstrip('.')}; {busy}"
    return Stop("aborted", error.message)
