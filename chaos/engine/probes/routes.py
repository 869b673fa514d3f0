"""Measures ``route-availability``: the share of successes on the worst route that the faults have left harmed."""

from __future__ import annotations

import threading
from collections.abc import Sequence
from typing import Final, NamedTuple

from chaos.engine.load_recovery import BASELINE_S, RecoveryWatch
from chaos.engine.load_window import answered
from chaos.engine.system import Clock, Line, Load
from reports.judges.harm.baseline import SUFFERERS_MIN
from reports.judges.harm.course import State
from reports.judges.harm.limits import LATEST_MAX_S, latest_requests

BASELINE_REQUESTS: Final = 100
"""Fewer may miss routes, or stray errors, which would then be taken for harm."""


class RouteShares(NamedTuple):
    """What is known of the routes that have not recovered."""

    harmed: dict[str, float]
    """The share of each one's latest requests that have succeeded, unless only one or two of more have failed."""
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

    def has_baseline(self) -> bool:
        return sum(map(answered, self._load.recent(BASELINE_S))) >= BASELINE_REQUESTS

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

    @property
    def latest_s(self) -> float:
        """The length of the later half of the wait, as far as it shows how the load has ended."""
        if self._watch is None:
            return 0.0
        return min(LATEST_MAX_S, (self._watch.until - self._watch.since) / 2)

    def shares(self) -> RouteShares:
        shares = RouteShares({}, [])
        if self._watch is None:
            return shares
        with self._lock:
            assessment, requests = self._watch.look(), self._watch.requests()
        for route in assessment.routes_in(State.HARMED):
            latest = latest_requests(requests[route], self._watch.since, self._watch.until)
            tally = self._watch.baselines.routes[route].tally(latest)
            if not tally.requests:
                shares.unseen.append(route)
            elif tally.failed >= min(SUFFERERS_MIN, tally.requests):
                shares.harmed[route] = (tally.requests - tally.failed) / tally.requests
        for route in assessment.routes_in(State.UNKNOWN):
            # A rare route, such as a login, may never have enough requests. It will do that one has worked.
            if all(request.error for request in requests.get(route, ())):
                shares.unseen.append(route)
        return shares
