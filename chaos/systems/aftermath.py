"""The checks that an external system came back after its faults: its nodes are healthy, and its routes answer."""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from collections.abc import Collection, Sequence
from functools import partial
from operator import attrgetter
from typing import Final

from blackstart._shared.phrases import every, shortened
from blackstart.excuses import Excuse
from chaos.systems.health import TargetHealth
from reports.judges.harm.baseline import Request, baselines_with_later_routes, between
from reports.judges.harm.history import request_of
from reports.judges.harm.limits import Limits, Severity, latest_requests
from reports.rundir import CheckResult, Event, Operation
from reports.rundir.history import JOURNEYS, REQUEST

RECOVERED = "recovered"
PATIENCE = "if the system only recovers slowly, raise report.after"
LIMITS: Final = Limits(failing_share=0.99)
"""Less harm is for a playbook's probes to judge."""


def recovered(health: TargetHealth) -> CheckResult:
    """Check that every node is healthy at the end of the run, except those whose files a fault damaged."""
    result = partial(CheckResult, name=RECOVERED, looked_at=len(health.roles))
    findings = [
        {"what": f"{name}: {trouble.text}", "node": name, "cause": trouble.cause.value, "trouble": trouble.text}
        for name, trouble in health.unhealthy().items()
    ]
    findings += [{"what": what} for what in health.leaderless()]
    if findings:
        why = f"not healthy at the end: {'; '.join(finding['what'] for finding in findings)}"
        return result(result="failed", findings=findings, found=len(findings), why=why)
    but = ""
    if down := ", ".join(name for name, trouble in health.trouble.items() if trouble):
        but = f", except {down}, whose files were damaged"
        result = partial(result, excused=[Excuse.DAMAGED_NODE.of(f"not healthy at the end: {down}")])
    unchecked, nodes = health.unchecked(), every(len(health.roles), "node is", "nodes are")
    if not unchecked:
        return result(result="ok", why=f"{nodes} healthy at the end{but}")
    if len(unchecked) == len(health.roles):  # Blackstart has started them itself, so that they run proves nothing
        return result(result="skipped", why=f"{nodes} running at the end{but}, and none has a health check")
    known = f"nothing more is known of {', '.join(unchecked)} (no health check), and the others are healthy"
    return result(result="ok", why=f"{nodes} running at the end{but}; {known}")


def still_failing(events: Sequence[Event], operations: Sequence[Operation], damaged: Collection[str]) -> str | None:
    """A message if no request succeeded after the last fault, or none for a route that had worked.

    A health check can pass while the service hangs. Requests to the nodes in ``damaged`` do not count.
    """
    healings = [event["boot"] for event in events if event["event"] == "fault" and event["state"] == "healing"]
    if not healings:
        return None
    healing_ns = healings[-1] * 1e9
    counted = [operation for operation in operations if operation.endpoint not in damaged]
    since = [operation for operation in counted if operation.ended_ns > healing_ns]
    if since and all(operation.outcome != "ok" for operation in since):
        ((error, _),) = Counter(operation.error or "no answer" for operation in since).most_common(1)
        return f"no request succeeded after the last fault (most often: {error})"
    injections = [event["boot"] for event in events if event["event"] == "fault" and event["state"] == "injecting"]
    if dead := dead_routes(counted, min(injections + healings), healings[-1]):
        return f"no request for {shortened(dead)} succeeded after the last fault"
    return None


def dead_routes(operations: Sequence[Operation], first_fault_s: float, healing_s: float) -> list[str]:
    """The routes and kinds of operation that had worked, and now only fail. Times are those of the boot clock."""
    load = [operation for operation in operations if not operation.is_final and operation.table != JOURNEYS]
    requests: defaultdict[str, list[Request]] = defaultdict(list)
    for operation in sorted(load, key=attrgetter("intended_ns")):
        # With its query, or a URL that works would keep a dead one below the limit.
        name = operation.key if operation.op == REQUEST else operation.op
        requests[name].append(request_of(operation, 0))
    urls = {operation.key for operation in load if operation.op == REQUEST}
    baselines = baselines_with_later_routes(between(requests, -math.inf, first_fault_s), requests)
    # A request that was sent during the fault says nothing against a rarely called route.
    since = between(requests, healing_s, math.inf)
    until_s = max((sent[-1].sent_s for sent in since.values() if sent), default=healing_s) + 1
    dead = []
    for route, baseline in baselines.routes.items():
        judged = latest_requests(since[route], healing_s, until_s)
        if not baseline.is_harm(baseline.tally(judged)):
            judged = since[route]
        # A URL must have been seen to work again. A workload's rare operation may meet only the tail of the outage.
        is_enough = route in urls or baseline.is_harm(baseline.tally(judged))
        if is_enough and LIMITS.severity(baseline, judged) is Severity.FAILING:
            dead.append(route)
    return sorted(dead)
