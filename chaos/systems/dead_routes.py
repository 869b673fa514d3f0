"""Finds the routes of a load on which nothing succeeds any more after the last fault. Pure."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Sequence
from operator import attrgetter
from typing import Final

from reports.judges.harm.baseline import Request, baselines_with_later_routes, between
from reports.judges.harm.history import request_of
from reports.judges.harm.limits import Limits, Severity, latest_requests
from reports.rundir import Operation
from reports.rundir.history import JOURNEYS, REQUEST

LIMITS: Final = Limits(failing_share=0.99)
"""Less harm is for a playbook's probes to judge."""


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
