"""Reads what an audit needs from the game day of one experiment."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from msgspec.structs import replace

from chaos.audit.copy.sandbox import Sandbox
from chaos.audit.model import Layout, role_of
from chaos.audit.routes import TAIL_S, Observation, Request
from chaos.engine.game import GameDay
from chaos.systems.external.aftermath import RECOVERED
from loadgen.custom.recorder import UNANSWERED
from reports.audit.result import Writes
from reports.checkers.journey import NAME as JOURNEY
from reports.judge import Evidence, gather
from reports.pressure import HostPressure
from reports.rundir import CheckResult, Event, Verdict
from reports.rundir.history import REQUEST

LOG_LINES = 3


def observe(game: GameDay, verdict: Verdict, sandbox: Sandbox, layout: Layout) -> Observation:
    evidence = gather(game.run)
    redact = sandbox.project.redact
    seen = Observation(f"runs/{game.run.path.name}")
    if trouble := _why_it_proves_nothing(game, verdict, evidence):
        seen.trouble = redact(trouble)
        return seen
    events = evidence.events
    seen.injected_s = min(_times(events, event="fault", state="injected"), default=0.0)
    seen.healing_s = max(_times(events, event="fault", state="healing"), default=0.0)
    seen.healthy_s = max(_times(events, event="node", state="up"))
    seen.ended_s = max(_times(events, event="phase", state="end", phase="steady-after"))
    seen.busy_host = HostPressure(evidence.host).covers((seen.ended_s - TAIL_S, seen.ended_s))
    seen.requests = _requests_by_route(evidence, redact)
    checks = {check.name: check for check in verdict.checks}
    seen.down = _services_down(game, checks[RECOVERED], events, layout)
    seen.logs = {name: sandbox.log_tail(name, LOG_LINES) for name in seen.down}
    durability = checks["durability"]
    if durability.result in ("ok", "failed"):
        seen.writes = Writes(durability.looked_at, durability.found, durability.lost_s)
    if checks[JOURNEY].result != "skipped":
        seen.journey = replace(checks[JOURNEY], why=redact(checks[JOURNEY].why))
    return seen


def _why_it_proves_nothing(game: GameDay, verdict: Verdict, evidence: Evidence) -> str:
    if game.stop.requested:
        return game.stop.reason or "the game day was stopped"
    for fault in verdict.faults:
        if fault.effect != "confirmed":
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


def _services_down(game: GameDay, recovered: CheckResult, events: Sequence[Event], layout: Layout) -> dict[str, str]:
    """The services that had not come back at the end, each with the reason."""
    by_role = {role_of(name): name for name in layout.services}
    service_of = {node.name: by_role[node.role] for node in game.plan.nodes}
    down = {}
    # A store may pass its health check and still refuse writes.
    if any(event.get("name") == "writable" and not event["ok"] for event in events):
        down = dict.fromkeys(service_of.values(), "it takes no writes")
    for finding in recovered.findings:
        node, _, why = finding["what"].partition(": ")
        down[service_of[node]] = why
    return down
