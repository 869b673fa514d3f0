"""Reads what an audit needs from the game day of one experiment."""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Callable, Collection, Sequence
from statistics import fmean

from msgspec.structs import replace

from chaos.audit.judging.routes import STUCK_S, TAIL_S, Observation, Request, Route
from chaos.audit.model.layout import Layout, role_of
from chaos.audit.planning.playbooks import SLOWING, WRITABLE
from chaos.engine.game import GameDay
from chaos.systems.aftermath import RECOVERED
from loadgen.journey.visitor import writes_in
from reports.audit.result import Writes
from reports.checkers.application_writes import NAME as JOURNEY
from reports.checkers.evidence import History
from reports.judge import Evidence, gather
from reports.pressure import HostPressure
from reports.rehearsals import wording_of
from reports.rundir import CheckResult, Event, Verdict
from reports.rundir.history import QUERY, REQUEST, UNANSWERED
from reports.rundir.host import HostSample

CROWDED_SHARE, CROWDED_SAMPLES = 0.9, 3
"""A machine is crowded if so much of its processor time is in use for so many seconds in a row."""


def observe(game: GameDay, verdict: Verdict, redact: Callable[[str], str], layout: Layout) -> Observation:
    evidence = gather(game.run)
    seen = Observation(f"runs/{game.run.path.name}")
    seen.has_left_a_fault = game.method is not None and bool(game.method.active)
    seen.logs = _logs(game, layout)
    seen.crowded = _was_crowded(evidence.host)
    seen.cores = processors() * fmean([sample.own + sample.unattributed for sample in evidence.host] or [1.0])
    seen.requests = _requests_by_route(evidence, redact)
    if trouble := _why_it_proves_nothing(game, verdict, evidence):
        seen.trouble = redact(trouble)
        return seen
    seen.alerts = verdict.alerts
    events = evidence.events
    _add_times_of_faults(seen, events)
    seen.ended_s = max(_times(events, event="phase", state="end", phase="steady-after"))
    pressure = HostPressure(evidence.host)
    seen.busy_host = pressure.covers((seen.ended_s - TAIL_S, seen.ended_s))
    seen.busy_while_recovering = bool(pressure.describe(seen.healing_s, seen.ended_s))
    checks = {check.name: check for check in verdict.checks}
    seen.down = _services_down(game, checks[RECOVERED], events, layout)
    back = _back_since(max(seen.healing_s, seen.ended_s - TAIL_S), game, events, layout)
    seen.back_late = {name: at_s for name, at_s in back.items() if name not in seen.down}
    durability = checks["durability"]
    if durability.result in ("ok", "failed"):
        seen.writes = Writes(durability.looked_at, durability.found, durability.lost_s)
    if checks[JOURNEY].result != "skipped":
        seen.journey = replace(checks[JOURNEY], why=redact(checks[JOURNEY].why))
    seen.rehearsed = [check for check in verdict.checks if wording_of(check.name)]
    seen.services_checked = checks[RECOVERED].looked_at
    count_writes(seen, evidence.history, layout.traffic.journeys)
    return seen


def routes_are_well(game: GameDay, layout: Layout, timeout_s: float) -> bool:
    """Whether each route of a running game day has recovered. Its probes see only all routes together."""
    evidence = gather(game.run)
    seen = Observation(ended_s=game.clock.now())
    _add_times_of_faults(seen, evidence.events)
    for name, requests in _requests_by_route(evidence, str).items():
        # The latest may simply be under way.
        settled = [one for one in requests if one.error != UNANSWERED or one.sent_s < seen.ended_s - STUCK_S]
        seen.requests[name] = settled
    routes = [Route(name, usual_s, seen, timeout_s) for name, usual_s in layout.usual_s.items()]
    return not any(route.is_failing() or route.is_overloaded() or route.last_seen_failing() for route in routes)


def _add_times_of_faults(seen: Observation, events: Sequence[Event]) -> None:
    seen.injected_s = min(_times(events, event="fault", state="injected"), default=0.0)
    seen.healing_s = max(_times(events, event="fault", state="healing"), default=0.0)
    seen.healthy_s = max(_times(events, event="node", state="up"))


def count_writes(seen: Observation, history: History, journeys: Collection[str]) -> None:
    """Add how many writes each journey began during the fault, and how many of them a list has then shown. Only those
    can show a duplicate: the others failed before their commit, or cannot be counted."""
    start_s, end_s = seen.injected_s, seen.healing_s
    lists = (one for one in history.operations if one.op == QUERY and one.outcome == "ok")
    listed = {one.key for one in lists if one.observed != "0"}
    operations = (one for one in history.operations if start_s <= (one.invoked_ns - history.start_ns) / 1e9 < end_s)
    writes = writes_in(operations)
    attempted = Counter(written.terms.source for written in writes)
    stored = Counter(written.terms.source for written in writes if written.value in listed)
    # An update that is done twice leaves no second copy.
    updates = {written.terms.source for written in writes_in(history.operations) if written.terms.updates}
    seen.attempted_writes = {journey: attempted[journey] for journey in journeys if journey not in updates}
    seen.exposed_writes = {journey: stored[journey] for journey in seen.attempted_writes}


def processors() -> int:
    """Of the machine, to which the shares of its samples refer."""
    return os.cpu_count() or 1


def _was_crowded(samples: Sequence[HostSample]) -> bool:
    in_a_row = 0
    for sample in samples:
        is_full = sample.own + sample.other + sample.steal + sample.unattributed >= CROWDED_SHARE
        in_a_row = in_a_row + 1 if is_full else 0
        if in_a_row == CROWDED_SAMPLES:
            return True
    return False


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
        if fault.effect != "confirmed" and fault.name != SLOWING:
            return f"the fault is {fault.effect}: {fault.detail}"
    if evidence.history.problems:
        return "the history of the load is damaged"
    return ""


def _times(events: Sequence[Event], **fields: str) -> list[float]:
    """The times of the events that have all these fields."""
    return [event["t"] for event in events if fields.items() <= event.items()]


def _requests_by_route(evidence: Evidence, redact: Callable[[str], str]) -> dict[str, list[Request]]:
    by_route: dict[str, list[Request]] = {}
    for operation in sorted(evidence.load, key=lambda operation: operation.intended_ns):
        if operation.op != REQUEST:
            continue
        sent_s = (operation.intended_ns - evidence.start_ns) / 1e9
        took_s = (operation.answered_ns - operation.intended_ns) / 1e9
        error = None
        if operation.outcome != "ok":
            error = redact(operation.error or UNANSWERED)
        route = operation.key.partition("?")[0]
        by_route.setdefault(route, []).append(Request(sent_s, took_s, error))
    return by_route


def _back_since(since_s: float, game: GameDay, events: Sequence[Event], layout: Layout) -> dict[str, float]:
    """The services that became healthy at that time or later, each with the last time."""
    service_of = _service_of_node(game, layout)
    back = {}
    for event in events:
        if event["event"] == "node" and event["state"] == "up" and event["t"] >= since_s:
            back[service_of[event["node"]]] = event["t"]
    return back


def _services_down(game: GameDay, recovered: CheckResult, events: Sequence[Event], layout: Layout) -> dict[str, str]:
    """The services that had not come back at the end, each with the reason."""
    service_of = _service_of_node(game, layout)
    down = {}
    # A store may pass its health check and still refuse writes.
    if any(event.get("name") == WRITABLE and not event["ok"] for event in events):
        down = dict.fromkeys(service_of.values(), "it takes no writes")
    for finding in recovered.findings:
        node, _, why = finding["what"].partition(": ")
        down[service_of[node]] = why
    return down
