"""Measures ``route-availability``: the share of successes on the worst route that the faults have left harmed."""

from __future__ import annotations

import threading
from collections.abc import Sequence
from typing import NamedTuple

from chaos.engine.load_recovery import BASELINE_S, RecoveryWatch
from chaos.engine.system import Clock, Line, Load
from reports.harm.course import State
from reports.harm.limits import latest_requests


class RouteShares(NamedTuple):
    """What is known of the routes that have not recovered."""

    harmed: dict[str, float]
    """The share of each one's latest requests that have succeeded."""
    unseen: list[str]
    """Those that were last seen failing or harmed, and have had too few requests since to be judged."""


class RouteProbe:
    """Judges each route of the load after the faults, against its baseline from before them. Thread-safe."""

    def __init__(self, load: Load, clock: Clock) -> None:
        self._load = load
        self._clock = clock
        self._lock = threading.Lock()
        self._before: Sequence[Line] = ()
        self._faults_began_s = 0.0
        self._watch: RecoveryWatch | None = None

    def faults_begin(self) -> None:
        self._before = self._load.recent(BASELINE_S)
        self._faults_began_s = self._clock.now()

    def faults_end(self, now_boot_s: float) -> None:
        during = self._load.recent(self._clock.now() - self._faults_began_s)
        self._watch = RecoveryWatch(self._load, self._clock, now_boot_s, self._before, during)

    def is_recovering(self) -> bool:
        """Whether the faults are over, and the load is not yet known to be healthy."""
        with self._lock:
            return self._watch is not None and self._watch.look().state is not State.HEALTHY

    def shares(self) -> RouteShares:
        shares = RouteShares({}, [])
        if self._watch is None:
            return shares
        with self._lock:
            assessment, requests = self._watch.look(), self._watch.requests()
        for route in assessment.routes_in(State.HARMED):
            latest = latest_requests(requests[route], self._watch.since, self._watch.until)
            tally = self._watch.baselines.routes[route].tally(latest)
            if tally.requests:
                shares.harmed[route] = (tally.requests - tally.failed) / tally.requests
            else:
                shares.unseen.append(route)
        for route in assessment.routes_in(State.UNKNOWN):
            # A rare route, such as a login, may never have enough requests. It will do that its last one has worked.
            sent = requests.get(route)
            if not sent or sent[-1].error:
                shares.unseen.append(route)
        return shares
