"""Finds the failed results that a busy host cannot excuse: it makes answers late, but does not refuse at once. Pure."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Sequence
from functools import cached_property

from reports.judges.canaries import REGIONAL, ZONAL, alarm_named_in
from reports.judges.expectations import FAILOVER, STEADY_STATE
from reports.judges.harm.baseline import Baselines, Request, Requests, between
from reports.judges.harm.history import route_of
from reports.judges.metrics import SLOW_S, is_good
from reports.judges.pressure import LINGERS_S, Period
from reports.rundir import Expectation, FaultRecord, Operation, Probe
from reports.rundir.history import CHANGES, REQUEST

TIMEOUTS = ("timeout", "timed out")
"""A client may give up sooner than a request counts as slow."""


class Refusals:
    """A run's requests as if slowness were forgiven: only those have failed that failed at once."""

    def __init__(
        self, load: Sequence[Operation], probes: Sequence[Probe], faults: Sequence[FaultRecord], start_ns: int
    ) -> None:
        self._load = load
        self._probes = probes
        self._start_ns = start_ns
        injected_s = (fault.injected_s for fault in faults if fault.injected_s is not None)
        self._first_fault_s = min(injected_s, default=-math.inf)

    def bear_on(self, result: Expectation, periods: Sequence[Period]) -> bool:
        """Whether refusals alone have harmed what a result measures, in one of the periods in which it failed."""
        if result.name == FAILOVER or result.expected.startswith("latency"):
            return False  # these measure nothing but time
        if result.name.startswith(STEADY_STATE):
            windows = [(begin_s - LINGERS_S, end_s) for begin_s, end_s in periods]
            return self._harm(self._by_route, windows)
        if result.name.startswith("alarm "):
            return self._harm_most_zones(alarm_named_in(result), periods)
        return self._harm(self._writes, periods)

    def _harm_most_zones(self, alarm: str, periods: Sequence[Period]) -> bool:
        watched = [zone for zone in self._by_zone if alarm in (REGIONAL, ZONAL + zone)]
        harmed = [zone for zone in watched if self._harm({zone: self._by_zone[zone]}, periods)]
        return len(harmed) > len(watched) / 2

    def _harm(self, requests: Requests, periods: Sequence[Period]) -> bool:
        baselines = Baselines.of(between(requests, -math.inf, self._first_fault_s))
        return any(baselines.harmed(between(requests, *period)) for period in periods)

    @cached_property
    def _by_route(self) -> Requests:
        return self._of_operations(self._load)

    @cached_property
    def _writes(self) -> Requests:
        # Any request of a locustfile or a journey may be a step on the way to a write.
        return self._of_operations([operation for operation in self._load if operation.op in (*CHANGES, REQUEST)])

    def _of_operations(self, operations: Sequence[Operation]) -> Requests:
        requests = defaultdict(list)
        for operation in operations:
            # Not from when it was due: a busy host also holds up the load.
            sent_s = (operation.invoked_ns - self._start_ns) / 1e9
            took_s = (operation.answered_ns - operation.invoked_ns) / 1e9
            error = None if is_good(operation) else operation.error or operation.outcome
            requests[route_of(operation)].append(_without_slowness(sent_s, took_s, error))
        return requests

    @cached_property
    def _by_zone(self) -> Requests:
        requests = defaultdict(list)
        for probe in self._probes:
            sent_s = probe.boot - self._start_ns / 1e9
            error = None if probe.good else probe.error or probe.outcome
            requests[probe.endpoint_az].append(_without_slowness(sent_s, probe.ms / 1000, error))
        return requests


def _without_slowness(sent_s: float, took_s: float, error: str | None) -> Request:
    has_timed_out = any(word in (error or "").lower() for word in TIMEOUTS)
    return Request(sent_s, 0.0, None if has_timed_out or took_s > SLOW_S else error)
