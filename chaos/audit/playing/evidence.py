"""Reads what an audit needs from the game day of one experiment."""

from __future__ import annotations

import math
import os
from collections import defaultdict
from collections.abc import Callable, Collection, Sequence
from operator import attrgetter
from statistics import median

from msgspec.structs import replace

from chaos.audit.judging.observation import Exposure, Host, Observation, Services, was_crowded
from chaos.audit.model.layout import Layout, role_of
from chaos.audit.planning.playbooks import SLOWING, STALL, STALL_S, WRITABLE
from chaos.engine.game import GameDay
from chaos.machines.agent.targetops.interception import RESET_AFTER_S
from chaos.systems.aftermath import RECOVERED
from chaos.systems.troubles import Cause, LoadFails, Trouble
from loadgen.journey.visitor import writes_in
from loadgen.workloads.journey import Written
from reports.judges.audit import Writes
from reports.judges.checkers.application_writes import NAME as JOURNEY
from reports.judges.checkers.evidence import History
from reports.judges.checkers.vanishing import is_past_caches
from reports.judges.harm.history import requests_by_route
from reports.judges.judge import Evidence, gather
from reports.judges.pressure import HostPressure
from reports.judges.words.rehearsals import wording_of
from reports.rundir import CheckResult, Event, Verdict
from reports.rundir.events import events_of
from reports.rundir.history import JOURNEYS, QUERY, REQUEST, Operation
from reports.rundir.vocabulary.game_days import FaultEvent, FaultState, LoadEvent, PhaseEvent, ProbeEvent

HELD_S = 0.2
"""A write that is missed only by the read right after it may have been done since."""


def observe(game: GameDay, verdict: Verdict, redact: Callable[[str], str], layout: Layout) -> Observation:
    evidence = gather(game.run)
    seen = Observation(f"runs/{game.run.path.name}")
    seen.has_left_a_fault = game.method is not None and bool(game.method.active)
    seen.logs = _logs(game, layout)
    seen.host = Host(crowded=was_crowded(evidence.host), was_busy=bool(HostPressure(evidence.host).periods()))
    seen.cores = _cores_under_load(evidence)
    load = [operation for operation in evidence.load if operation.op == REQUEST]
    seen.requests = requests_by_route(load, evidence.start_ns, redact)
    seen.has_not_begun = game.deviation is not None
    seen.journey_error = redact(_journey_error(game, evidence.history))
    if trouble := _why_it_proves_nothing(game, verdict, evidence):
        seen.trouble = redact(trouble)
        return seen
    seen.alerts = verdict.alerts
    seen.was_idle = any(fault.was_idle for fault in verdict.faults)
    seen.hits = sum(fault.hits or 0 for fault in verdict.faults)
    events = evidence.events
    seen.injected_s, seen.healing_s = times_of_faults(events)
    of_the_fault = [event for event in events_of(FaultEvent, events) if event.get("name") not in (SLOWING, STALL)]
    seen.struck_s = min(_times(of_the_fault, "injected"), default=seen.injected_s)
    ends = [event for event in events_of(PhaseEvent, events) if event.get("state") == "end"]
    seen.ended_s = max(event["t"] for event in ends if event.get("phase") == "steady-after")
    seen.host = Host.of(evidence.host, seen.healing_s, seen.ended_s)
    checks = {check.name: check for check in verdict.checks}
    seen.services = _services(checks[RECOVERED], events, _service_of_node(game, layout))
    durability = checks["durability"]
    if durability.result in ("ok", "failed"):
        seen.writes = Writes(durability.looked_at, durability.found, durability.lost_s)
    if checks[JOURNEY].result != "skipped":
        seen.journey = replace(checks[JOURNEY], why=redact(checks[JOURNEY].why))
    seen.stated = [replace(check, why=redact(check.why)) for check in verdict.checks if check.title]
    seen.rehearsed = [check for check in verdict.checks if wording_of(check.name)]
    seen.exposures = exposures_in(evidence.history, layout.traffic.journeys, seen.injected_s, seen.healing_s)
    seen.ceased_work = _ceased_work(evidence.history, seen.healing_s)
    return seen


def _cores_under_load(evidence: Evidence) -> float:
    """Before the load, the processes of a game day start, which is the same for every project."""
    began_s = min((event["t"] for event in events_of(LoadEvent, evidence.events)), default=0.0)
    shares = [sample.own + sample.unattributed for sample in evidence.host if sample.end_s > began_s]
    return processors() * median(shares or [1.0])


def _journey_error(game: GameDay, history: History) -> str:
    if isinstance(game.deviation, LoadFails):
        return game.deviation.request_error
    failed = [operation for operation in history.operations if operation.is_final and operation.error]
    if not failed:
        return ""
    return max(failed, key=attrgetter("invoked_ns")).error or ""


def times_of_faults(events: Sequence[Event]) -> tuple[float, float]:
    """When the injection of the first fault began, and when the last began to be reverted; 0 without any."""
    injected_s = min(_times(events, "injecting"), default=0.0)
    return injected_s, max(_times(events, "healing"), default=0.0)


def exposures_in(history: History, journeys: Collection[str], start_s: float, end_s: float) -> dict[str, Exposure]:
    """How many writes each journey began during a fault, and how many of them a list has then shown. Only those can
    show a duplicate: the others failed before their commit, or cannot be counted."""
    lists = (one for one in history.operations if one.op == QUERY and one.outcome == "ok")
    listed = {one.key for one in lists if one.observed != "0"}
    all_writes = writes_in(history.operations)
    began_s, ended_s = (history.start_ns / 1e9 + time_s for time_s in (start_s, end_s))
    exposures = {}
    for journey in journeys:
        writes = [written for written in all_writes if written.terms.source == journey]
        if any(written.terms.updates for written in writes):
            continue  # an update that is done twice leaves no second copy
        during = [written for written in writes if began_s <= written.sent_s < ended_s]
        stored = [written.value for written in during if written.value in listed]
        usual_s = min(map(_took_s, writes), default=0.0)
        struck = sum(_took_s(written) >= usual_s + RESET_AFTER_S for written in during)
        is_awaited = any(written.terms.within_s for written in writes)
        done = _done_by(history, set(stored), end_s) if is_awaited else None
        exposures[journey] = Exposure(len(during), len(stored), struck, done)
    return exposures


def _done_by(history: History, values: Collection[str], at_s: float) -> int:
    """Some writes stay unread during the load, so the others stand for all."""
    reads = [one for one in _reads_in(history, at_s) if one.key in values]
    read, shown = {one.key for one in reads}, {one.key for one in reads if one.observed != "0"}
    return len(values) * len(shown) // max(1, len(read))


def _ceased_work(history: History, healing_s: float) -> set[str]:
    # The restart of the callers may have revived a worker.
    shown = {one.key for one in _reads_in(history) if one.observed != "0" and not is_past_caches(one)}
    since_s = history.start_ns / 1e9 + healing_s
    confirmed = [one for one in writes_in(history.operations) if one.acknowledged_s and one.sent_s >= since_s]
    awaited = {one.terms.request for one in confirmed if one.terms.within_s}
    return awaited - {one.terms.request for one in confirmed if one.value in shown}


def _reads_in(history: History, until_s: float = math.inf) -> list[Operation]:
    """The journeys' reads that were answered, and had begun by a time."""
    reads = (one for one in history.operations if one.table == JOURNEYS and one.op == "read" and one.outcome == "ok")
    return [one for one in reads if one.invoked_ns - history.start_ns <= until_s * 1e9]


def _took_s(written: Written) -> float:
    return math.inf if written.acknowledged_s is None else written.acknowledged_s - written.sent_s


def processors() -> int:
    """Of the machine, to which the shares of its samples refer."""
    return os.cpu_count() or 1


def _service_of_node(game: GameDay, layout: Layout) -> dict[str, str]:
    by_role = {role_of(name): name for name in layout.services}
    return {node.name: by_role[node.role] for node in game.plan.nodes}


def _logs(game: GameDay, layout: Layout) -> dict[str, str]:
    """What each service has printed, as the run has kept it."""
    logs: dict[str, str] = {}
    for node, service in _service_of_node(game, layout).items():
        file = game.run.nodes / f"{node}.err"
        if file.exists():
            logs[service] = logs.get(service, "") + file.read_text(errors="replace")
    return logs


def _why_it_proves_nothing(game: GameDay, verdict: Verdict, evidence: Evidence) -> str:
    if game.stop.requested:
        return game.stop.reason or "the game day was stopped"
    for fault in verdict.faults:
        if fault.effect != "confirmed" and fault.name not in (SLOWING, STALL):
            return f"the fault is {fault.effect}: {fault.detail}"
    if evidence.history.problems:
        return "the history of the load is damaged"
    begun_s = _times(evidence.events, "injecting")
    if any(fault.name == STALL for fault in verdict.faults) and not was_work_waiting(evidence.history, max(begun_s)):
        return "it held no job of a journey when it was struck; give a --journey that awaits its work"
    return ""


def was_work_waiting(history: History, at_s: float) -> bool:
    """Whether a confirmed write had been missing for a while at a time, and no read had shown it."""
    reads = _reads_in(history, at_s)
    shown = {one.key for one in reads if one.observed != "0"}
    missed_ns = {one.key: one.invoked_ns for one in reads if one.observed == "0"}
    writes = writes_in(history.operations)
    if _was_asking_for_a_job(writes, history.start_ns / 1e9 + at_s):
        return True
    waiting = [one for one in writes if one.value in missed_ns and one.value not in shown]
    return any(missed_ns[one.value] / 1e9 >= (one.acknowledged_s or math.inf) + HELD_S for one in waiting)


def _was_asking_for_a_job(writes: Sequence[Written], at_s: float) -> bool:
    """A write that polls its job ends only when that is done, so no read has missed it. It takes longer instead."""
    confirmed = [one for one in writes if one.terms.within_s and one.acknowledged_s]
    usual_s = {one.terms.source: 0.0 for one in confirmed}
    for one in confirmed:
        if one.sent_s + _took_s(one) < at_s - STALL_S:
            usual_s[one.terms.source] = max(usual_s[one.terms.source], _took_s(one))
    under_way = [one for one in confirmed if one.sent_s + _took_s(one) > at_s]
    return any(at_s - one.sent_s >= usual_s[one.terms.source] + HELD_S for one in under_way)


def _times(events: Sequence[Event], state: FaultState) -> list[float]:
    return [event["t"] for event in events_of(FaultEvent, events) if event.get("state") == state]


def _services(recovered: CheckResult, events: Sequence[Event], service_of: dict[str, str]) -> Services:
    services = Services(recovered.looked_at, _changes(events, service_of))
    # A store may pass its health check and still refuse writes.
    if any(event.get("name") == WRITABLE and not event["ok"] for event in events_of(ProbeEvent, events)):
        services.down = dict.fromkeys(service_of.values(), Trouble(Cause.TAKES_NO_WRITES, "it takes no writes"))
    # A slow check may be excused, and must hide neither that nor the trouble of another replica.
    for finding in recovered.findings:
        name, trouble = service_of[finding["node"]], Trouble(Cause(finding["cause"]), finding["trouble"])
        if trouble.cause is not Cause.CHECK_TIMES_OUT or name not in services.down:
            services.down[name] = trouble
    return services


def _changes(events: Sequence[Event], service_of: dict[str, str]) -> dict[str, list[tuple[float, bool]]]:
    """When each service became healthy, which it is if all its containers are, or unhealthy."""
    changes: defaultdict[str, list[tuple[float, bool]]] = defaultdict(list)
    unhealthy = set(service_of)
    for event in events:
        if event["event"] != "node":
            continue
        if event["state"] == "up":
            unhealthy.discard(event["node"])
        else:
            unhealthy.add(event["node"])
        name = service_of[event["node"]]
        changes[name].append((event["t"], all(service_of[node] != name for node in unhealthy)))
    return dict(changes)
