"""Runs a whole audit: starts its first private copy, plays the experiments, and writes the report."""

from __future__ import annotations

import os
import re
import time
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from blackstart._shared.processors import usable_cores
from blackstart.claims import Stop
from blackstart.errors import Deviation, Interrupted
from chaos.audit.auditing.auditor import Auditor
from chaos.audit.auditing.copies import Copies, available_bytes, copies_for, queue_of
from chaos.audit.auditing.scheduler import Turns
from chaos.audit.controls.baseline import FlawWithoutFault
from chaos.audit.copy.startup import RECOVERY_S, usual_recovery_s
from chaos.audit.discovery.description import describe
from chaos.audit.discovery.survey import BaselineFails, Discovery
from chaos.audit.docker.resources import memory_bytes
from chaos.audit.judging.findings import add_unclean_stops
from chaos.audit.model.layout import Traffic
from chaos.audit.planning import gaps
from chaos.audit.planning.series import Experiment, refuse_unmatched, selected, series
from chaos.audit.playing.evidence import processors
from chaos.audit.playing.runner import Runner
from chaos.commands.compose import show
from chaos.commands.compose.options import Limits, Subject
from chaos.commands.terminal import console
from reports.audit import render
from reports.audit.result import Audit, Untested
from reports.phrases import counted


def play_series(subject: Subject, traffic: Traffic, only: Sequence[str], result: Audit, limits: Limits) -> None:
    """Play the series. However that ends, the report has what was found until then."""
    began, directory = time.monotonic(), Path(result.directory)
    stop: Stop | None = Stop("aborted", "Blackstart itself failed")
    try:
        with subject.running(traffic, directory, limits.timeout_s) as (runner, discovery):
            describe(result, runner.layout, subject.project)
            result.controls = discovery.controls
            result.untested += [gap.as_untested(only) for gap in gaps.by_cause(discovery.gaps, result.accepted)]
            if runner.layout.monitoring is not None:
                runner.layout.monitoring = replace(runner.layout.monitoring, pages=result.pages)
            if limits.requires_alerts and runner.layout.monitoring is None:
                why = "--require-alerts needs a Prometheus with alerting rules in the project, and a load"
                result.untested.append(Untested("untested:required-alerts", why, blocks=True))
            show.discovered(result)
            experiments = _experiments(runner, only, result)
            copies = limits.copies or _fitting_copies(subject, runner, discovery, len(experiments))
            _play(subject, runner, experiments, result, limits._replace(copies=copies), began + limits.budget_s)
            add_unclean_stops(result, runner.unclean_stops())
        stop = None
    except (KeyboardInterrupt, Interrupted, Deviation) as error:
        stop = _stop_for(error, result)
        if not (result.services or result.findings):
            raise
        result.untested.append(Untested("untested:rest", f"the audit ended early: {stop.reason}", blocks=True))
    finally:
        result.seconds = round(time.monotonic() - began, 1)
        result.conclude(stop)
        if any(directory.iterdir()) or result.log or result.findings:
            render.publish(result, directory)
        else:
            directory.rmdir()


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
    is_refusal = re.search(r"HTTP 4\d\d", error.message) is not None
    if load >= cores and not is_refusal:
        busy = f"this machine was busy, with a load average of {load:.1f} on {counted(cores, 'processor')}"
        error.message = f"{error.message.rstrip('.')}; {busy}"
    return Stop("aborted", error.message)


def _experiments(runner: Runner, only: Sequence[str], result: Audit) -> list[Experiment]:
    everything = series(runner.layout)
    refuse_unmatched(everything, only)
    experiments = selected(everything, only, runner.layout)
    if left_out := len(everything) - len(experiments):
        result.untested.append(Untested("untested:only", f"--only leaves out {left_out} of the experiments"))
    return experiments


def _fitting_copies(subject: Subject, runner: Runner, discovery: Discovery, experiments: int) -> int:
    if subject.allowed:
        return 1  # copies could meet in what they may reach
    free_cores = usable_cores()
    return copies_for(
        experiments, discovery.baseline.cores, memory_bytes(runner.sandbox), free_cores, available_bytes()
    )


def _play(
    subject: Subject, runner: Runner, experiments: Sequence[Experiment], result: Audit, limits: Limits, deadline: float
) -> None:
    queue, count = queue_of(experiments, runner, deadline), limits.copies or 1
    recovery_s = limits.recovery_s or usual_recovery_s(runner.start_s)
    if limits.recovery_s is None and recovery_s > RECOVERY_S:
        runner.sandbox.say(f"the copy took {runner.start_s:.0f} s to start, so recovery may take {recovery_s:.0f} s")

    def new_auditor(runner: Runner, turns: Turns) -> Auditor:
        auditor = Auditor(runner, result, recovery_s, lambda finding: show.finding(finding, console()), turns)
        auditor.requires_alerts = limits.requires_alerts
        return auditor

    copies = Copies(
        runner, queue, subject.copy, new_auditor, lambda experiment: show.progress(experiment, queue, count)
    )
    if count > 1:
        subject.say(f"playing on {count} copies side by side")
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
