"""Plays a rehearsal as an experiment of an audit, and turns its claims into findings and gaps."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field, replace

from blackstart.errors import Deviation
from chaos.audit.auditing import surge
from chaos.audit.discovery.survey import Discovery
from chaos.audit.judging.explanations import log_excerpt
from chaos.audit.judging.routes import Observation
from chaos.audit.model.layout import Layout, Service
from chaos.audit.planning.series import SURGE_EXPERIMENT, UPGRADE_EXPERIMENT, Experiment
from chaos.audit.playing.runner import Runner
from chaos.audit.rehearsals.upgrade import changed_services
from reports.audit.result import Finding, Outcome, Untested
from reports.checkers.application_writes import AFTER_THE_BACKUP, DOUBTS, fates_in_words
from reports.phrases import capitalised, counted, listed, shortened
from reports.rehearsals import STOP, wording_of
from reports.rundir import CheckResult

LIMITS = {
    "restore": "This tests the procedure once, on a small copy. A copy of files in use may restore only by luck.",
    "upgrade": "The copy has little data, so a migration that locks a large table for long goes unseen.",
    "surge": "The capacity is that of the copy, not of production.",
}


@dataclass
class Examination:
    """The outcome, findings and gaps that a rehearsal adds to an audit. It has no outcome if it has proved nothing."""

    outcome: Outcome | None = None
    findings: list[Finding] = field(default_factory=list)
    gaps: list[Untested] = field(default_factory=list)


def examine(runner: Runner, experiment: Experiment, recovery_s: float) -> Examination:
    """The copy is spoilt afterwards."""
    try:
        if experiment == SURGE_EXPERIMENT:
            return _of_surge(surge.play(runner))
        if not runner.layout.traffic.creating_journeys():
            raise Deviation("it needs a --journey whose writes create something")
        if experiment != UPGRADE_EXPERIMENT:
            return _of_checks(experiment, runner.play(experiment, recovery_s))
        with on_older_release(runner) as older:
            return _of_checks(experiment, older.play(experiment, recovery_s))
    except Deviation as error:
        why = f"{experiment.name} proved nothing: {error.message}"
        return Examination(gaps=[Untested(f"untested:{experiment.name}", why, blocks=True)])


@contextmanager
def on_older_release(runner: Runner) -> Iterator[Runner]:
    """A runner of the same copy, which has been started afresh in its older release. Raises :class:`Deviation`."""
    sandbox = runner.sandbox
    assert sandbox.older is not None
    if not changed_services(sandbox.older, sandbox.newer):
        raise Deviation("both releases have the same images, settings and files")
    older = Runner(sandbox, runner.directory, runner.timeout_s, newer=runner.layout)
    sandbox.use(sandbox.older)
    try:
        Discovery(older).identify()
        older.layout = _like(runner.layout, older.layout.services)
        yield older
    finally:
        sandbox.use(sandbox.newer)


def _like(newer: Layout, services: Mapping[str, Service]) -> Layout:
    """The layout of the older release, with what only a load has shown of the newer one."""
    layout = Layout(dict(services), newer.traffic, write_rate=newer.write_rate, rehearsals=newer.rehearsals)
    for name in services.keys() & newer.services.keys():
        layout.services[name] = replace(services[name], store=newer.services[name].store or services[name].store)
    ports = {port: place for port, place in newer.traffic.ports.items() if place[0] in services}
    layout.traffic = replace(newer.traffic, ports=ports)
    layout.links = {link: rate for link, rate in newer.links.items() if services.keys() >= set(link)}
    layout.callers_and_caches = [[name for name in wave if name in services] for wave in newer.callers_and_caches]
    return layout


def _outcome(experiment: Experiment, seen: Observation, recovery_s: float | None) -> Outcome:
    return Outcome(
        name=experiment.name,
        title=experiment.title,
        run=seen.run,
        routes={},
        recovery_s=recovery_s,
        waited_s=round(seen.waited_s),
    )


def _finding(claim: str, what: str, experiment: Experiment, seen: Observation, log: str = "") -> Finding:
    wording = wording_of(claim)
    assert wording is not None
    return Finding(
        id=claim,
        kind=claim.partition(":")[0],
        what=what,
        affected=[],
        experiments=[experiment.name],
        run=seen.run,
        playbook="",
        targets="",
        seen=1,
        plays=1,
        log=log,
        remedy=wording.remedy,
    )


def _of_surge(result: surge.Result) -> Examination:
    seen = result.seen
    outcome = _outcome(SURGE_EXPERIMENT, seen, result.recovery_s)
    outcome.claim = "the routes recover"
    outcome.evidence = {"request": sum(map(len, seen.requests.values()))}
    outcome.notes = [result.what, LIMITS["surge"]]
    if result.recovery_s is not None:
        return Examination(outcome)
    outcome.notes = outcome.notes[1:]
    return Examination(outcome, [_finding("surge:recovery", result.what, SURGE_EXPERIMENT, seen)])


def _of_checks(experiment: Experiment, seen: Observation) -> Examination:
    if seen.trouble:
        raise Deviation(seen.trouble)
    outcome = _outcome(experiment, seen, 0.0)
    examination = Examination(outcome)
    checks = list(seen.rehearsed)
    has_failed = any(check.result == "failed" and not check.name.startswith(f"{STOP}:") for check in checks)
    if seen.journey is not None:
        checks.append(_of_the_load(experiment, seen.journey))
        outcome.evidence["write"] = seen.journey.looked_at
        outcome.excused += seen.journey.excused
    held = []
    for check in checks:
        wording = wording_of(check.name)
        assert wording is not None
        if check.result == "ok":
            held.append(wording.title[0].lower() + wording.title[1:])
            outcome.notes.append(f"{capitalised(check.why)}.")
        elif check.result == "failed":
            what = f"{capitalised(wording.failure)}: {check.why}."
            if check.name.startswith(f"{STOP}:"):
                what = f"In the upgrade, {check.why}."
            examination.findings.append(_finding(check.name, what, experiment, seen, _log_of(check)))
        else:
            cause = "another of its claims has failed" if has_failed else check.why
            why = f"in {experiment.name}, it is not known whether {wording.title.lower()}: {cause}"
            examination.gaps.append(Untested(f"untested:{check.name}", why, blocks=True))
    outcome.claim = listed(held)
    outcome.evidence["stage"] = len(seen.rehearsed)
    outcome.notes.append(LIMITS[experiment.name])
    return examination


def _of_the_load(experiment: Experiment, journey: CheckResult) -> CheckResult:
    """The journeys' check, as a claim of the rehearsal."""
    name = f"{experiment.name}:writes"
    if journey.result != "failed":
        return CheckResult(name=name, result=journey.result, why=journey.why)
    requests = shortened(sorted({finding["request"] for finding in journey.findings}))
    why = f"{fates_in_words(journey.counts)} ({requests}), of {journey.looked_at:,} that had to be there"
    if later := journey.counts.get(AFTER_THE_BACKUP):
        why += f". Besides, {counted(later, 'write is', 'writes are')} gone that came after the backup"
    if DOUBTS in journey.counts:
        why += ". Others could not be read"
    return CheckResult(name=name, result="failed", why=why)


def _log_of(check: CheckResult) -> str:
    """The last lines of a service that runs well say nothing, unless they are alarming."""
    logs = {finding["service"]: finding["log"] for finding in check.findings if "log" in finding}
    return log_excerpt(logs, logs, or_else_the_end=any(finding.get("trouble") for finding in check.findings))
