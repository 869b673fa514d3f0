"""Turns the claims of a rehearsal into the findings and gaps of an audit. Pure."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field

from blackstart._shared.phrases import capitalised, counted, listed, shortened
from blackstart.errors import Deviation
from blackstart.excuses import Excused
from chaos.audit.judging.explanations import log_excerpt
from chaos.audit.judging.observation import Observation
from chaos.audit.model.layout import Layout, Traffic
from chaos.audit.planning.series import SURGE_EXPERIMENT, Experiment
from reports.judges.audit import Finding, Outcome, Untested, as_label
from reports.judges.checkers.application_writes import AFTER_THE_BACKUP, DOUBTS, fates_in_words
from reports.judges.words.rehearsals import PREREQUISITES, STOP, WARNINGS, wording_of
from reports.rundir import CheckResult

CAVEATS = {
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


def of_surge(seen: Observation, what: str, recovery_s: float | None, excused: Sequence[Excused]) -> Examination:
    outcome = _outcome(SURGE_EXPERIMENT, seen, recovery_s)
    outcome.claim = "the routes recover"
    outcome.evidence = {"request": sum(map(len, seen.requests.values()))}
    outcome.excused += excused
    if recovery_s is None:
        outcome.notes = [CAVEATS["surge"]]
        return Examination(outcome, [_finding("surge:recovery", what, SURGE_EXPERIMENT, seen)])
    outcome.notes = [what, CAVEATS["surge"]]
    return Examination(outcome)


def of_checks(experiment: Experiment, seen: Observation, layout: Layout) -> Examination:
    """That of a restore or an upgrade. Raises :class:`Deviation` if it has proved nothing."""
    if seen.trouble:
        raise Deviation(seen.trouble)
    outcome = _outcome(experiment, seen, 0.0)
    examination = Examination(outcome)
    checks = list(seen.rehearsed)
    if seen.journey is not None:
        checks.append(_of_the_load(experiment, seen.journey))
        outcome.evidence["write"] = seen.journey.looked_at
        if seen.journey.result != "unknown":
            outcome.excused += seen.journey.excused
    not_held = {check.name for check in checks if check.result != "ok" and WARNINGS not in check.counts}
    has_lost_writes = seen.journey is not None and seen.journey.result == "failed"
    held = []
    for check in checks:
        wording = wording_of(check.name)
        assert wording is not None
        claim = wording.title[0].lower() + wording.title[1:]
        if check.result == "ok":
            held.append(claim)
            outcome.notes.append(f"{capitalised(check.why)}.")
            outcome.excused += check.excused
        elif check.result == "failed":
            examination.findings.append(_finding_of(check, experiment, seen, layout))
        elif not (WARNINGS in check.counts and has_lost_writes):  # or else that finding tells of the warning
            examination.gaps.append(_gap_of(check, f"in {experiment.name}, it is not known whether {claim}", not_held))
    examination.gaps += _of_updates(experiment, layout.traffic)
    outcome.claim = listed(held)
    outcome.evidence["stage"] = len(seen.rehearsed)
    outcome.notes.append(CAVEATS[experiment.name])
    return examination


def _finding_of(check: CheckResult, experiment: Experiment, seen: Observation, layout: Layout) -> Finding:
    wording = wording_of(check.name)
    assert wording is not None
    what = f"{capitalised(wording.failure)}: {check.why}."
    if check.name.startswith(f"{STOP}:"):
        what = f"In the upgrade, {check.why}."
    log = _log_of(check) if check in seen.rehearsed else _log_of_reads(seen, layout)
    finding = _finding(check.name, what, experiment, seen, log)
    finding.detail = " ".join(f"{capitalised(other.why)}." for other in seen.rehearsed if WARNINGS in other.counts)
    return finding


def _gap_of(check: CheckResult, unknown: str, not_held: Collection[str]) -> Untested:
    """One cause has one label, so what only follows from another claim does not keep the audit from passing."""
    label = as_label(f"untested:{check.name}")
    causes = [claim for claim in PREREQUISITES.get(check.name, ()) if claim in not_held]
    if causes:
        return Untested(label, f"{unknown}: see {causes[0]}")
    return Untested(label, f"{unknown}: {check.why}", blocks=True, excused=tuple(check.excused))


def _of_updates(experiment: Experiment, traffic: Traffic) -> Iterator[Untested]:
    """The controls count their volumes as tested, so nothing else would name what they alone read."""
    for source in sorted(traffic.journeys.keys() - traffic.creating_journeys().keys()):
        why = f"{source} takes no part in {experiment.name}, since its next update would hide a loss"
        advice = "give a --journey that creates such items, and accept this gap"
        yield Untested(as_label(f"untested:{experiment.name}:{source}"), f"{why}; {advice}", blocks=True)


def _of_the_load(experiment: Experiment, journey: CheckResult) -> CheckResult:
    """The journeys' check, as a claim of the rehearsal."""
    name = f"{experiment.name}:writes"
    if journey.result != "failed":
        return CheckResult(name=name, result=journey.result, why=journey.why)
    requests = shortened(sorted({finding["request"] for finding in journey.findings}))
    if errors := [f"{finding['read']} gets {finding['error']}" for finding in journey.findings if "error" in finding]:
        requests += f"; {errors[0]}"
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


def _log_of_reads(seen: Observation, layout: Layout) -> str:
    """What the application has printed about reads that it refuses. A write that is simply missing leaves no line."""
    assert seen.journey is not None
    if not any("error" in finding for finding in seen.journey.findings):
        return ""
    usual = frozenset[str]().union(*(service.usual_lines for service in layout.services.values()))
    return log_excerpt(seen.logs, [name for name in layout.services if layout.store_of(name) is None], usual)
