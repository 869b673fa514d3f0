"""Judges a run: computes the verdict from its directory.

Everything is read from the directory, so ``blackstart run`` and ``blackstart recheck`` judge alike. This module
measures and checks; :mod:`reports.judges.run_claims` turns the results into claims and the verdict.

An aborted or interrupted run that never came to its verify phase has nothing to check replicas or leftovers by: those
checks are then skipped, not unknown. So are undecided expectations and the canary and alarm checks:
that it was cut short is the verdict.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

import msgspec

from blackstart._shared.phrases import span
from blackstart.claims import Claim
from blackstart.excuses import Excuse
from reports.judges import canaries, expectations, healing, locustfile, metrics
from reports.judges.alerts import expectations as alert_expectations
from reports.judges.alerts.grading import review
from reports.judges.alerts.timeline import Watched, watched_in
from reports.judges.checkers.application_writes import NAME as JOURNEY
from reports.judges.checkers.evidence import History
from reports.judges.checkers.registry import run_checks
from reports.judges.drill import expectations as response_expectations
from reports.judges.drill.incident import Sources, incident_in
from reports.judges.drill.player_steps import STARTING, step_of
from reports.judges.drill.secrecy import is_drill
from reports.judges.pressure import HostPressure, Period
from reports.judges.refusals import Refusals
from reports.judges.run_claims import decided
from reports.judges.stray_outages import stray_outages, without_denial
from reports.judges.system_report import SystemReport, system_report_type
from reports.judges.words import wording
from reports.rundir import (
    CheckResult,
    DamageEntry,
    Event,
    Expectation,
    FaultRecord,
    LoadSummary,
    Operation,
    Plan,
    Probe,
    Problem,
    Recovery,
    RunDir,
    Verdict,
    read_events,
    read_ledger,
    read_probes,
)
from reports.rundir.entries import Entry, read_entries
from reports.rundir.events import events_of, is_a
from reports.rundir.history import JOURNEYS, truncations
from reports.rundir.host import HostSample, read_host_samples
from reports.rundir.locust import LocustResults
from reports.rundir.verdict import Outage
from reports.rundir.vocabulary.game_days import Phase, PhaseEvent, RunEvent

WATCHING = ("canaries", "alarms")
"""Checks that are about the whole length of a run, not its end: one that was cut short may have too little for them."""


@dataclass(slots=True)
class Evidence:
    """A run directory read into memory; the report draws from it, too."""

    run: RunDir
    plan: Plan
    events: list[Event]
    event_problems: list[str]
    history: History
    load: list[Operation]
    skipped: dict[int, int]
    probes: list[Probe]
    system: SystemReport
    host: list[HostSample] = field(default_factory=list)
    """Empty in simulated runs, in older ones, and without Linux's ``/proc``."""
    entries: list[Entry] = field(default_factory=list)

    @property
    def seconds(self) -> float:
        """Length of the run: the time of its last event or operation."""
        last = max((e["t"] for e in self.events if isinstance(e.get("t"), int | float)), default=0.0)
        if self.history.operations:
            last = max(last, (self.history.operations[-1].invoked_ns - self.history.start_ns) / 1e9)
        return round(float(last), 3)

    @property
    def start_ns(self) -> int:
        """Boot-clock nanoseconds at which the run began."""
        return self.history.start_ns

    def of_incident(self) -> Sources:
        return Sources(self.events, self.entries, self.load, self.skipped, self.start_ns)


def gather(run: RunDir) -> Evidence:
    """Read everything a run wrote. Raises :class:`reports.rundir.RunDirError` if its plan cannot be read."""
    plan = run.read_plan()
    events, problems = read_events(run.events)
    events = [event for event in events if isinstance(event.get("t"), int | float)]
    history = History.read(run.history, round(run.start_boot_s * 1e9)) if run.history.is_dir() else History([])
    sent, ok, skipped = metrics.read_load_statistics(run.load, run.start_boot_s)
    load = metrics.load_operations(history.operations)
    missing = max(sent - len(load), ok - sum(operation.outcome == "ok" for operation in load))
    if missing > 0 and not history.problems:
        what = f"it lacks the request or the answer of {missing} of the {sent} operations in the load's statistics"
        history.problems = [Problem("history", 0, what)]
    sizes = {
        name: size for event in events_of(RunEvent, events) for name, size in event.get("history_bytes", {}).items()
    }
    history.problems = history.problems or truncations(run.history, sizes)
    probes, unreadable = read_probes(run.canaries)
    return Evidence(
        run,
        plan,
        events,
        problems + unreadable,
        history,
        load,
        skipped,
        probes,
        system_report_type(plan)(run, events, load, history.start_ns),
        read_host_samples(run.host),
        read_entries(run.path),
    )


def judge(
    evidence: Evidence,
    *,
    ended: str | None = None,
    reason: str | None = None,
    also: Sequence[CheckResult] = (),
    accepted: Sequence[str] = (),
) -> Verdict:
    """Run the checks, grade the expectations and return the run's verdict. ``ended`` and ``reason`` default to the last
    ``run`` event; ``also`` are check results that cannot be recomputed from the directory, such as a simulator's.
    ``accepted`` are labels of untested claims, besides those that the run itself accepted."""
    plan, events = evidence.plan, evidence.events
    ended, reason = ending(events, ended, reason)
    locust = evidence.run.read_locust()
    checks = _checks(evidence, locust, also, ended)
    load = _load(evidence, locust, checks)
    faults = _with_planned(metrics.fault_records(events), plan)
    recovery, gaps, stray = _recovery(evidence, faults)
    alarms = canaries.alarm_records(events)
    refusals = Refusals(evidence.load, evidence.probes, faults, evidence.start_ns)
    pressure = HostPressure(evidence.host, refusals.bear_on)
    busy = pressure.describe(0.0, evidence.seconds)
    measured = expectations.Measurements(checks, faults, recovery, load, events, pressure, ended, gaps, stray)
    expect = expectations.grade(plan, measured)
    watched = watched_in(events)
    if watched is None or not watched.has_all:
        expect += canaries.grade(plan.expect, alarms, faults, evidence.probes, ended, events, pressure)
    expect += alert_expectations.grade(plan.expect, watched, faults, ended)
    expect += locustfile.expectations(locust)
    expect += evidence.system.expectations(plan, ended)
    healed = healing.healing_in(events, faults, evidence.load, evidence.start_ns)
    expect += healing.grade(plan.expect.get("healing", {}), healed, faults)
    if ended != "completed":
        expect = [_cut_short(promise, ended) for promise in expect]
    draft = Verdict(
        verdict="invalid",
        playbook=plan.playbook,
        runtime=plan.runtime,
        seed=plan.seed,
        commit=plan.commit,
        seconds=evidence.seconds,
        load=load,
        faults=faults,
        checks=checks,
        availability=metrics.availability(evidence.load, faults, evidence.start_ns),
        recovery=recovery,
        stray_outages=stray,
        expect=expect,
        plant=plan.plant,
        title=plan.title,
        started=plan.started,
        ended=ended,
        canaries=canaries.summarise(evidence.probes),
        alarms=alarms,
        damage=_ledger(evidence.run),
        healing=healed,
        alerts=None if watched is None else review(watched, faults, evidence.load, evidence.start_ns),
    )
    if is_drill(plan):
        draft = _with_incident(draft, evidence, watched, was_host_busy=bool(busy))
    gaps_of_run = list(_gaps(evidence, draft, reason))
    draft = evidence.system.with_details(draft)
    verdict = decided(draft, plan, reason, gaps_of_run, accepted)
    if busy and verdict.verdict == "passed":
        verdict = decided(draft, plan, reason, [*gaps_of_run, _on_busy_host(pressure)], accepted)
    verdict = msgspec.structs.replace(verdict, why=_explanation(verdict, busy))
    return evidence.system.with_named_results(verdict, plan)


def _load(evidence: Evidence, locust: LocustResults | None, checks: Sequence[CheckResult]) -> LoadSummary:
    load = metrics.summarise(evidence.load, sum(evidence.skipped.values()))
    declared = sum(check.looked_at for check in checks if check.name == JOURNEY)  # requests do not say so themselves
    acknowledged, unvalidated = load.acknowledged_writes + declared, locustfile.unvalidated(locust, checks)
    return msgspec.structs.replace(load, acknowledged_writes=acknowledged, unvalidated=unvalidated)


def _recovery(evidence: Evidence, faults: Sequence[FaultRecord]) -> tuple[list[Recovery], list[Period], list[Outage]]:
    """Each fault's recovery, all times without writes, and those of them that no recovery shows."""
    steady, slices = _steady_load(evidence), int(evidence.plan.extra.get("partitions") or metrics.SLICES)
    overall = metrics.recoveries(faults, evidence.events, steady, evidence.start_ns, slices)
    recoveries = evidence.system.recoveries(overall, faults, steady)
    by_table = evidence.system.write_outages(steady, slices)
    stray = stray_outages(by_table, faults, recoveries, steady, evidence.start_ns)
    gaps = [gap for own in by_table.values() for gap in own]
    return [without_denial(recovery, stray) for recovery in recoveries], gaps, stray


def _steady_load(evidence: Evidence) -> list[Operation]:
    """The operations on which times without writes are measured."""
    plan = evidence.plan
    # Nobody writes to a neighbour between its surges, which is no outage.
    steady = [each for each in evidence.load if each.table not in plan.extra.get("neighbours", ())]
    if (plan.expect.get("recovery") or {}).get("writes") is not None:
        steady += evidence.system.unseen_writes(evidence.history.operations)
    return steady


def _checks(
    evidence: Evidence, locust: LocustResults | None, also: Sequence[CheckResult], ended: str
) -> list[CheckResult]:
    known = evidence.plan.extra.get("known_checks", ())
    given = {check.name for check in also}
    required = [name for name in _required(evidence) if name not in given]
    ours = [*run_checks(evidence.run, evidence.history, required, known), *(it for it in also if not it.title)]
    stated = locustfile.stated_checks(locust, evidence.run.start_boot_s, [check.name for check in ours])
    checks = [*ours, *(stated or [check for check in also if check.title])]
    if ended == "completed":
        return checks
    verified = _came_to(evidence.events, "verify")
    return [check if verified and check.name not in WATCHING else _not_reached(check, ended) for check in checks]


def _with_incident(draft: Verdict, evidence: Evidence, watched: Watched | None, *, was_host_busy: bool) -> Verdict:
    incident = incident_in(evidence.of_incident(), draft)
    if incident is not None:
        incident = msgspec.structs.replace(incident, was_host_busy=was_host_busy)
    response = list(response_expectations.grade(evidence.plan.expect.get("response", {}), incident, watched))
    if draft.ended != "completed":
        response = [_cut_short(promise, draft.ended) for promise in response]
    return msgspec.structs.replace(draft, incident=incident, expect=[*response, *draft.expect])


def _on_busy_host(pressure: HostPressure) -> Claim:
    """The reservation of a pass: the run has kept its limits, but its figures are not the system's alone."""
    periods = pressure.periods()
    busy_s = sum(end_s - begin_s for begin_s, end_s in periods)
    what = f"other work kept the host busy for {span(busy_s)}, which may have slowed the load and the system"
    return Claim("timing", "held", evidence=len(periods), excused=(Excuse.BUSY_HOST.of(what),))


def _explanation(verdict: Verdict, busy: str) -> list[str]:
    """The verdict's own reasons, followed by the details. ``busy`` describes pressure on the host, if any."""
    why = [*verdict.why, *wording.details(verdict), *wording.excuses(verdict)]
    why += [f"{check.name}: {check.why}" for check in verdict.checks if check.models and check.result == "ok"]
    quiet = [promise for promise in verdict.expect if promise.result == "ok" and promise.name.endswith("stays quiet")]
    why += [f"{promise.name}, but {promise.why}." for promise in quiet if promise.why]
    if busy:
        why.append(f"{wording.BUSY_HOST}: {busy}.")
    return why


def _required(evidence: Evidence) -> list[str]:
    """The plan's checks. A locustfile may also declare writes in a module that the plan has not seen."""
    plan = evidence.plan
    is_decided = JOURNEY in (*plan.checks, *plan.extra.get("left_out", ()))
    if is_decided or not any(operation.table == JOURNEYS for operation in evidence.history.operations):
        return plan.checks
    return [*plan.checks, JOURNEY]


def _gaps(evidence: Evidence, draft: Verdict, reason: str) -> Iterator[Claim]:
    """The untested claims about the run as a whole."""
    if any(is_a(event, RunEvent) and event.get("unsteady") for event in evidence.events):
        yield Claim("steady-state", "untested", reason)
    yield from _unwatched_alerts(evidence.events)
    # A line of the timeline that is lost may be the one that says what failed.
    for problem in evidence.event_problems:
        if problem.startswith(evidence.run.events.name):
            yield Claim("timeline", "untested", f"part of the timeline cannot be read: {problem}")
            return


def _unwatched_alerts(events: Sequence[Event]) -> Iterator[Claim]:
    watched = watched_in(events)
    if watched is None or not watched.gaps:
        return
    restarts_s = []
    for event in events:
        if (step := step_of(event)) and step.kind in STARTING:
            restarts_s.append(event["t"] - (event["wall"] - step.ended_wall))
    unexplained = [gap for gap in watched.gaps if not any(gap.ends_with_restart(at_s) for at_s in restarts_s)]
    text = f"the alerts were not watched throughout: {(unexplained or watched.gaps)[0].text}"
    if unexplained:
        yield Claim("alerts", "untested", text)
    else:
        yield Claim("alerts", "untested", text, excused=(Excuse.PLAYERS_RESTART.of(text),), excluded=True)


def _ledger(run: RunDir) -> list[DamageEntry]:
    """Read the run's corruption ledger; empty if it is unreadable, which its check reports as unknown."""
    try:
        return read_ledger(run.ledger)
    except msgspec.DecodeError:
        return []


def ending(events: Sequence[Event], ended: str | None, reason: str | None) -> tuple[str, str]:
    """How a run ended, and why. What the caller does not know is taken from the timeline."""
    last = next((e for e in reversed(events) if is_a(e, RunEvent) and e.get("state") == "end"), None)
    if ended is None:
        # without an end event the controller died in the middle: nothing vouches for what came after
        ended = str(last.get("ended", "completed")) if last else "error"
        reason = reason or (None if last else "the controller died before the run ended")
    return ended, reason or (str(last.get("reason") or "") if last else "")


def _came_to(events: Sequence[Event], phase: Phase) -> bool:
    return any(is_a(e, PhaseEvent) and e.get("phase") == phase for e in events)


def _not_reached(check: CheckResult, ended: str) -> CheckResult:
    if check.result != "unknown":
        return check
    why = f"the run was {_ENDED.get(ended, ended)} before it could be verified ({check.why})"
    return msgspec.structs.replace(check, result="skipped", why=why)


def _cut_short(promise: Expectation, ended: str) -> Expectation:
    if promise.result != "unknown":
        return promise
    why = f"the run was {_ENDED.get(ended, ended)} before it was known ({promise.why})"
    return msgspec.structs.replace(promise, result="skipped", why=why)


_ENDED = {"error": "ended by an error"}
"""Display text for values of ``ended``."""


def _with_planned(faults: list[FaultRecord], plan: Plan) -> list[FaultRecord]:
    seen = {fault.name for fault in faults}
    return faults + [
        FaultRecord(name=p.name, kind=p.kind, targets=p.targets) for p in plan.faults if p.name not in seen
    ]
