"""Asks the model of harm what was still wrong when a wait for recovery ended. Pure.

That wait follows a fault, a surge, or a stage of a restore or an upgrade.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from functools import cached_property
from statistics import mode
from typing import NamedTuple

from blackstart._shared.phrases import latency, shortened, whole_percent
from chaos.audit.judging.errors import errors_of, is_timeout
from chaos.audit.judging.observation import TAIL_S, Services
from chaos.systems.troubles import Cause, Trouble
from reports.judges.harm.baseline import (
    WHOLE_LOAD,
    Baselines,
    Request,
    RequestCounts,
    Requests,
    between,
    percentile_s,
    total_of,
)
from reports.judges.harm.course import State
from reports.judges.harm.limits import Limits, Severity, latest_requests
from reports.judges.harm.recovery import Assessment, assess


class Sign(Enum):
    """The kinds of symptom, each of which may explain those after it."""

    DOWN = auto()
    LATE = auto()
    """Services were only coming back when their time was up."""
    SLOW_CHECK = auto()
    """A service's only trouble is that its health check runs into its timeout."""
    FAILING = auto()
    TIMING_OUT = auto()
    """A route's failures are all timeouts, although its service works."""
    OVERLOADED = auto()
    MILD = auto()
    """Harm within the limits."""
    UNKNOWN = auto()


OF_SERVICES = (Sign.DOWN, Sign.LATE, Sign.SLOW_CHECK)


class Symptom(NamedTuple):
    """Something that is still wrong with some services or routes."""

    sign: Sign
    affected: tuple[str, ...]
    clause: str
    """Such as ``requests for GET / still fail``."""
    trouble: Trouble | None = None
    """That of a service."""
    error: str = ""
    """The most frequent one of routes that fail."""
    times: str = ""
    """The present and the usual median of a route that is slow."""

    @property
    def detail(self) -> str:
        """What follows the clause in a sentence."""
        if self.trouble is not None:
            return f": {self.trouble.text}"
        remark = self.error or self.times
        return f" ({remark})" if remark else ""


@dataclass(frozen=True)
class Ending:
    """The evidence of a wait for recovery from ``since_s`` until ``until_s``. Without ``baselines`` it has no load."""

    baselines: Baselines | None
    requests: Requests
    since_s: float
    until_s: float
    limits: Limits
    services: Services = field(default_factory=Services)
    struck: str = ""
    """The service that had the fault."""
    answers_without_load: bool = False

    @cached_property
    def assessment(self) -> Assessment:
        routes = Assessment()
        if self.baselines is not None:
            routes = assess(self.baselines, self.requests, self.since_s, self.until_s)
        return routes.with_services(self.services.standings())

    def symptoms(self) -> list[Symptom]:
        """In the order of their signs. There are none if everything has recovered."""
        of_routes = list(self._symptoms_of_routes())
        has_failing_routes = any(symptom.sign is Sign.FAILING for symptom in of_routes)
        return [*self._symptoms_of_services(has_failing_routes), *of_routes]

    def recovery_s(self) -> float:
        """From ``since_s`` until the last harm to a request, service or worker had ended."""
        assessment = self.assessment
        moments_s = [self.since_s, *(standing.calm_since_s for standing in assessment.services.values())]
        if self.baselines is not None and assessment.load is not None:
            # The model counts in whole seconds, and the last request that has suffered tells the moment.
            calm_s = max(standing.calm_since_s for standing in (assessment.load, *assessment.routes.values()))
            for route, requests in between(self.requests, self.since_s, calm_s).items():
                moments_s += [request.sent_s for request in requests if self.baselines.suffers(route, request)]
        return round(max(moments_s) - self.since_s, 1)

    def latest(self, route: str) -> list[Request]:
        """The requests that show how a route has ended."""
        return latest_requests(self.requests.get(route, ()), self.since_s, self.until_s)

    def latest_tally(self, routes: Sequence[str]) -> RequestCounts:
        assert self.baselines is not None
        return total_of(self.baselines.tallies({route: self.latest(route) for route in routes}).values())

    # Services.

    def _symptoms_of_services(self, has_failing_routes: bool) -> Iterator[Symptom]:
        down, returned_s = self.services.down, self.services.returned_s
        slow_checks = {name: trouble for name, trouble in down.items() if trouble.cause is Cause.CHECK_TIMES_OUT}
        others = {name: trouble for name, trouble in down.items() if name not in slow_checks}
        if others and others.keys() <= returned_s.keys():
            yield from self._late({name: returned_s[name] for name in others})
        elif others:
            yield from self._down(Sign.DOWN, others)
        elif has_failing_routes:
            yield from self._late(self._back_with_the_last_requests())
        yield from self._down(Sign.SLOW_CHECK, slow_checks)

    def _down(self, sign: Sign, down: Mapping[str, Trouble]) -> Iterator[Symptom]:
        for name in services_to_blame(self.struck, down):
            yield Symptom(sign, (name,), f"{name} is still down", down[name])

    def _late(self, back_s: Mapping[str, float]) -> Iterator[Symptom]:
        troubles = {}
        for name, at_s in back_s.items():
            troubles[name] = Trouble(Cause.STARTS_SLOWLY, f"it needed {at_s - self.since_s:.0f} s to come back")
        return self._down(Sign.LATE, troubles)

    def _back_with_the_last_requests(self) -> dict[str, float]:
        begin_s = max(self.since_s, self.until_s - TAIL_S)
        standings = self.assessment.services
        back_s = {name: standings[name].calm_since_s for name in self.services.changes if name in standings}
        return {name: at_s for name, at_s in back_s.items() if at_s >= begin_s}

    # Routes.

    def _symptoms_of_routes(self) -> Iterator[Symptom]:
        signs = {route: self._sign_of(route) for route in self.assessment.routes_in(State.HARMED)}
        signs |= dict.fromkeys(self.assessment.routes_in(State.UNKNOWN), Sign.UNKNOWN)
        load = self.assessment.load
        if not signs and load is not None and load.state is not State.HEALTHY:
            signs[WHOLE_LOAD] = Sign.MILD if load.state is State.HARMED else Sign.UNKNOWN
        wordings: dict[Sign, Callable[[Sign, tuple[str, ...]], Symptom]] = {
            Sign.FAILING: self._failing,
            Sign.TIMING_OUT: self._failing,
            Sign.OVERLOADED: self._overloaded,
            Sign.MILD: self._mild,
            Sign.UNKNOWN: self._unknown,
        }
        for sign, symptom_of in wordings.items():
            if routes := tuple(sorted(route for route in signs if signs[route] is sign)):
                yield symptom_of(sign, routes)

    def _sign_of(self, route: str) -> Sign:
        assert self.baselines is not None
        latest = self.latest(route)
        match self.limits.severity(self.baselines.of_route(route), latest):
            case Severity.FAILING:
                return Sign.TIMING_OUT if self._only_times_out(latest) else Sign.FAILING
            case Severity.OVERLOADED:
                return Sign.OVERLOADED
            case Severity.MILD:
                return Sign.MILD
        return Sign.UNKNOWN

    def _only_times_out(self, latest: Sequence[Request]) -> bool:
        """Whether other requests succeed, or the route has answered since, having worked off what the load queued."""
        errors = errors_of(latest)
        is_working = len(errors) < len(latest) or self.answers_without_load
        return is_working and all(map(is_timeout, errors))

    def _failing(self, sign: Sign, routes: tuple[str, ...]) -> Symptom:
        errors = [error for route in routes for error in errors_of(self.latest(route))]
        return Symptom(sign, routes, f"requests for {shortened(routes)} still fail", error=mode(errors))

    def _overloaded(self, sign: Sign, routes: tuple[str, ...]) -> Symptom:
        assert self.baselines is not None
        now_s, usual_s = percentile_s(self.latest(routes[0]), 0.5), self.baselines.of_route(routes[0]).median_s
        clause = f"requests for {shortened(routes)} still take over five times as long"
        return Symptom(sign, routes, clause, times=f"{latency(1000 * now_s)} instead of {latency(1000 * usual_s)}")

    def _mild(self, sign: Sign, routes: tuple[str, ...]) -> Symptom:
        tally = self.latest_tally(list(self.requests) if routes == (WHOLE_LOAD,) else routes)
        share = whole_percent(tally.sufferers / max(1, tally.requests))
        fate = "fail" if tally.failed >= tally.slow else "are slow"
        return Symptom(sign, routes, f"{share} of the requests for {shortened(routes)} still {fate}")

    def _unknown(self, sign: Sign, routes: tuple[str, ...]) -> Symptom:
        return Symptom(sign, routes, f"too few requests for {shortened(routes)} were answered to show a recovery")


def services_to_blame(struck: str, down: Mapping[str, Trouble]) -> list[str]:
    """The services whose failure explains why the others in ``down`` are unhealthy."""
    dead = [name for name, trouble in down.items() if trouble.cause is Cause.NOT_RUNNING]
    if struck in dead:
        return [struck]
    if dead:
        # A service that is not running makes its callers unhealthy.
        return dead
    if struck in down:
        return [struck]
    return sorted(down)
