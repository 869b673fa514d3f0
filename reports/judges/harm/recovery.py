"""Says of all routes, services and workers together what was harmed, and when it recovered."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import Final, NamedTuple

from reports.judges.harm.baseline import (
    REQUESTS_MIN,
    SUFFERERS_MIN,
    Baselines,
    Request,
    RequestCounts,
    Requests,
    total_of,
)
from reports.judges.harm.course import Course, Second, State

SILENCE_S: Final = 5
"""A load that has sent nothing for so long, and for half of the time without harm, says nothing any more."""


class Standing(NamedTuple):
    """The state of one route, service or worker, with its times."""

    state: State
    harm_began_s: float | None = None
    """None if no harm was seen."""
    calm_since_s: float = 0.0
    """When the latest harm ended; without any, when the watch began."""


def standing_of(checks: Iterable[tuple[float, bool]]) -> Standing:
    """That of a service or a worker, from the times and results of its checks. Its baseline is that all pass."""
    standing = Standing(State.UNKNOWN)
    for at_s, has_passed in checks:
        if not has_passed:
            began_s = at_s if standing.harm_began_s is None else standing.harm_began_s
            standing = Standing(State.HARMED, began_s, at_s)
        elif standing.state is not State.HEALTHY:
            standing = Standing(State.HEALTHY, standing.harm_began_s, at_s)
    return standing


@dataclass(frozen=True)
class Assessment:
    """What is harmed at one moment, and when the rest has recovered."""

    routes: Mapping[str, Standing] = field(default_factory=dict)
    load: Standing | None = None
    """That of all routes together; None if there is no load."""
    services: Mapping[str, Standing] = field(default_factory=dict)
    """A worker is one whose check is that it takes jobs."""

    def with_services(self, services: Mapping[str, Standing]) -> Assessment:
        return replace(self, services=services)

    def doubting(self, routes: Collection[str]) -> Assessment:
        """The same, with none of these routes known to be healthy."""
        doubted = {
            route: standing._replace(state=State.UNKNOWN)
            for route, standing in self.routes.items()
            if route in routes and standing.state is State.HEALTHY
        }
        unseen = dict.fromkeys(routes, Standing(State.UNKNOWN))
        return replace(self, routes={**unseen, **self.routes, **doubted})

    @property
    def state(self) -> State:
        """The worst of all states. Without anything to judge, it is unknown."""
        states = {standing.state for standing in self._standings()}
        if State.HARMED in states:
            return State.HARMED
        return State.HEALTHY if states == {State.HEALTHY} else State.UNKNOWN

    @property
    def harm_began_s(self) -> float | None:
        """The first moment of any harm; None if there was none."""
        times_s = [standing.harm_began_s for standing in self._standings()]
        return min((at_s for at_s in times_s if at_s is not None), default=None)

    @property
    def recovered_s(self) -> float | None:
        """Since when everything has been healthy; None if something is not."""
        if self.state is not State.HEALTHY:
            return None
        return max(standing.calm_since_s for standing in self._standings())

    def routes_in(self, state: State) -> list[str]:
        return [route for route, standing in self.routes.items() if standing.state is state]

    def _standings(self) -> list[Standing]:
        whole = [] if self.load is None else [self.load]
        return [*self.routes.values(), *whole, *self.services.values()]


class Recovery:
    """Follows all routes of a load from ``since_s`` on, one second after the other.

    Nothing is healthy before it has had ``calm_s`` seconds without harm. A route that was requested only once or twice
    in the baseline, and has not been harmed, is awaited for ``rare_routes_s``. Its name may have an id that
    never recurs.
    """

    def __init__(
        self, baselines: Baselines, since_s: float, calm_s: float = 0.0, rare_routes_s: float = math.inf
    ) -> None:
        self._rare_routes_s = rare_routes_s
        self._baselines = baselines
        self._since_s = since_s
        self._calm_s = math.ceil(calm_s)
        self._whole = Course(baselines.whole, 0, REQUESTS_MIN, self._calm_s)
        self._routes: dict[str, Course] = {}

    def second_of(self, at_s: float) -> int:
        """The number of the second that a moment lies in."""
        return math.floor(at_s - self._since_s)

    def expect(self, route: str) -> None:
        """Await a route even if it is not requested again. Others count from their first request on."""
        if route in self._baselines.routes and route not in self._routes:
            baseline = self._baselines.routes[route]
            # A route that was rare without a fault is not expected to be frequent now.
            successes_min = min(SUFFERERS_MIN, baseline.successes)
            self._routes[route] = Course(baseline, 0, successes_min, self._calm_s)

    def add(self, second: int, requests: Requests, of_no_route: RequestCounts | None = None) -> None:
        """Take the requests of the next second. ``of_no_route`` are further ones whose routes are not known."""
        tallies = self._baselines.tallies(requests)
        for route, tally in tallies.items():
            if tally.requests and route in self._baselines.routes:
                self.expect(route)
                self._routes[route].add(Second(second, tally))
        total = total_of(tallies.values()).plus(of_no_route or RequestCounts())
        if total.requests:
            self._whole.add(Second(second, total))

    def assessment(self, now: int) -> Assessment:
        """That at the beginning of the second ``now``."""
        routes = {route: self._standing(course, now) for route, course in self._routes.items()}
        routes = {route: standing for route, standing in routes.items() if not self._is_given_up(route, standing, now)}
        load = self._standing(self._whole, now)
        if load.state is State.HEALTHY and self._has_fallen_silent(now):
            load = load._replace(state=State.UNKNOWN)
        return Assessment(routes, load)

    def _standing(self, course: Course, now: int) -> Standing:
        began_s = None if course.harm_began is None else self._since_s + course.harm_began
        return Standing(course.state_at(now), began_s, self._since_s + course.calm_since)

    def _is_given_up(self, route: str, standing: Standing, now: int) -> bool:
        is_rare = self._baselines.routes[route].successes < SUFFERERS_MIN
        silent_s = now - (self._routes[route].last_requested or 0)
        return is_rare and standing.state is State.UNKNOWN and silent_s > self._rare_routes_s

    def _has_fallen_silent(self, now: int) -> bool:
        silent_s = now - 1 - (self._whole.last_requested or 0)
        return silent_s >= max(SILENCE_S, (now - self._whole.calm_since) / 2)


def assess(
    baselines: Baselines, requests: Requests, since_s: float, until_s: float, unsent: Mapping[int, int] | None = None
) -> Assessment:
    """Judge a load by the requests that it sent in the whole seconds from ``since_s`` until ``until_s``.

    A route whose last request before that has suffered is awaited too. ``unsent`` counts, by the second of the
    run, the arrivals that found all users waiting. They are slow requests of the whole load.
    """
    recovery = Recovery(baselines, since_s)
    now = recovery.second_of(until_s)
    by_second: defaultdict[int, defaultdict[str, list[Request]]] = defaultdict(lambda: defaultdict(list))
    for route, sent in requests.items():
        earlier = [request for request in sent if request.sent_s < since_s]
        if earlier and baselines.suffers(route, earlier[-1]):
            recovery.expect(route)
        for request in sent[len(earlier) :]:
            by_second[recovery.second_of(request.sent_s)][route].append(request)
    waiting = {recovery.second_of(at_s): RequestCounts(count, slow=count) for at_s, count in (unsent or {}).items()}
    for second in sorted({*by_second, *waiting}):
        if 0 <= second < now:
            recovery.add(second, by_second[second], waiting.get(second))
    return recovery.assessment(now)
