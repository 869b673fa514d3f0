"""The baseline of each route of a load, and how far beyond it is harm."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import chain
from typing import Final, NamedTuple

from reports.judges.harm.chance import TIMES_USUAL, probability_of, tolerated
from reports.judges.metrics import SLOW_S

SUFFERERS_MIN: Final = 3
"""Fewer requests that fail or are slow are no harm that anybody should be woken for."""
SLOW_SHARE: Final = 0.1
"""Requests that are only slow must be so many. A connection that is made anew delays a few."""
REQUESTS_MIN: Final = 10
"""With fewer, a load cannot say that there was no harm."""
OUTAGE_SHARE: Final = 0.8
"""A second in which so many requests fail is an outage."""
STRAY_SHARE: Final = 0.1
"""A route with more errors than this has a cause of its own for them, which says nothing about other routes."""
CHANCE: Final = 1e-5
"""Errors are no harm if the usual ones would bring as many with at least this probability."""
WHOLE_LOAD: Final = "all routes"


class Request(NamedTuple):
    """One request of a load: when it was sent, how long it took, and its error, if any."""

    sent_s: float
    took_s: float
    error: str | None
    times: int = 1
    """How many requests it stands for, if it comes from a histogram."""

    @property
    def ended_s(self) -> float:
        return self.sent_s + self.took_s


Requests = Mapping[str, Sequence[Request]]
"""By route, in the order of sending."""


class RequestCounts(NamedTuple):
    """A number of requests, and how many of them failed, or succeeded but were slow."""

    requests: int = 0
    failed: int = 0
    slow: int = 0

    @property
    def sufferers(self) -> int:
        return self.failed + self.slow

    def plus(self, other: RequestCounts) -> RequestCounts:
        return RequestCounts(self.requests + other.requests, self.failed + other.failed, self.slow + other.slow)


def total_of(tallies: Iterable[RequestCounts]) -> RequestCounts:
    return RequestCounts(*map(sum, zip(*tallies, strict=True)))


@dataclass(frozen=True)
class Baseline:
    """How one route, or a whole load, behaves without a fault."""

    successes: int = 0
    median_s: float = 0.0
    p99_s: float = 0.0
    errors: RequestCounts = field(default_factory=RequestCounts)
    """The requests that show how often it fails anyway. For a route with stray errors, those of all such routes."""

    @property
    def slow_s(self) -> float:
        """A request that takes longer is slow."""
        return max(SLOW_S, TIMES_USUAL * self.p99_s)

    @property
    def failing_share(self) -> float:
        return self.errors.failed / max(1, self.errors.requests)

    @property
    def tolerated_share(self) -> float:
        return tolerated(self.failing_share)

    def suffers(self, request: Request) -> bool:
        return bool(request.error) or request.took_s > self.slow_s

    def tally(self, requests: Iterable[Request]) -> RequestCounts:
        count = failed = slow = 0
        slow_s = self.slow_s
        for request in requests:
            count += request.times
            if request.error:
                failed += request.times
            elif request.took_s > slow_s:
                slow += request.times
        return RequestCounts(count, failed, slow)

    def is_harm(self, tally: RequestCounts) -> bool:
        usual = self.tolerated_share * tally.requests
        if tally.failed >= SUFFERERS_MIN + usual and not self._may_be_chance(tally):
            return True
        if not tally.slow:
            return False
        return tally.sufferers >= SUFFERERS_MIN + usual + SLOW_SHARE * tally.requests

    def explains(self, tally: RequestCounts) -> bool:
        """Whether as many requests would have failed, or been slow, without any fault."""
        has_usual_errors = tally.failed <= math.ceil(self.tolerated_share * tally.requests)
        return has_usual_errors and tally.slow <= SLOW_SHARE * tally.requests

    def _may_be_chance(self, tally: RequestCounts) -> bool:
        """Among forty routes with stray errors, one has three in a row now and then."""
        if not self.errors.failed:
            return False
        # A short baseline may have met fewer errors than are usual.
        possible_share = (self.errors.failed + SUFFERERS_MIN) / self.errors.requests
        share = min(max(self.tolerated_share, possible_share), (1 + self.failing_share) / 2)
        return probability_of(tally.failed, tally.requests, share) >= CHANCE


@dataclass(frozen=True)
class Baselines:
    """The baselines of a load: one for each route that works without a fault, and one for all of these together."""

    routes: Mapping[str, Baseline] = field(default_factory=dict)
    whole: Baseline = Baseline()
    broken: frozenset[str] = frozenset()
    """The routes that have never succeeded. No fault can harm them, and no repair is expected to mend them."""

    @classmethod
    def of(cls, requests: Requests) -> Baselines:
        """Learn them from requests that no fault has met."""
        working = {route: sent for route, sent in requests.items() if any(not request.error for request in sent)}
        broken = frozenset(route for route, sent in requests.items() if sent and route not in working)
        everything = list(chain.from_iterable(working.values()))
        outages = _outages_in(everything)
        errors = {route: _errors_of(sent, outages) for route, sent in working.items()}
        stray_errors = total_of(filter(are_stray, errors.values()))
        whole = _baseline_of(everything, total_of(errors.values()))
        routes = {}
        for route, sent in working.items():
            usual_errors = stray_errors if are_stray(errors[route]) else errors[route]
            routes[route] = _baseline_of(sent, usual_errors, whole.p99_s)
        return cls(routes, whole, broken)

    def of_route(self, route: str) -> Baseline:
        """A route that is new, as when its name has an id, is taken to be like the others."""
        return self.routes.get(route, self.whole)

    def suffers(self, route: str, request: Request) -> bool:
        return route not in self.broken and self.of_route(route).suffers(request)

    def tallies(self, requests: Requests) -> dict[str, RequestCounts]:
        """By route, without the broken ones."""
        return {name: self.of_route(name).tally(sent) for name, sent in requests.items() if name not in self.broken}

    def harmed(self, requests: Requests) -> list[str]:
        """The routes that were harmed within one period; or :data:`WHOLE_LOAD` if only all together show it."""
        tallies = self.tallies(requests)
        if routes := [route for route, tally in tallies.items() if self.of_route(route).is_harm(tally)]:
            return routes
        return [WHOLE_LOAD] if self.whole.is_harm(total_of(tallies.values())) else []


def baselines_with_later_routes(before: Requests, later: Requests) -> Baselines:
    """The baselines from before the faults, and for a route that has succeeded only since, from those successes."""
    requests = dict(before)
    for route, sent in later.items():
        successes = [request for request in sent if not request.error]
        if successes and all(request.error for request in before.get(route, ())):
            requests[route] = successes
    return Baselines.of(requests)


def are_stray(errors: RequestCounts) -> bool:
    """Whether a route's failures without a fault are so few that it still counts as working."""
    return errors.failed < SUFFERERS_MIN or errors.failed <= STRAY_SHARE * errors.requests


def between(requests: Requests, begin_s: float, end_s: float) -> dict[str, list[Request]]:
    """The requests that were sent within a period."""
    return {route: [one for one in sent if begin_s <= one.sent_s < end_s] for route, sent in requests.items()}


def percentile_s(requests: Iterable[Request], share: float) -> float:
    """The nearest-rank percentile of the requests' times; 0 without any."""
    ordered = sorted((request.took_s, request.times) for request in requests)
    left = share * sum(times for _, times in ordered)
    for took_s, times in ordered:
        left -= times
        if left <= 0:
            return took_s
    return 0.0


def _baseline_of(requests: Sequence[Request], errors: RequestCounts, p99_of_all_s: float = 0.0) -> Baseline:
    good = [request for request in requests if not request.error]
    successes = sum(request.times for request in good)
    p99_s = percentile_s(good, 0.99)
    if successes < SUFFERERS_MIN:  # too few to know how much they vary
        p99_s = max(p99_s, p99_of_all_s)
    return Baseline(successes, percentile_s(good, 0.5), p99_s, errors)


def _outages_in(requests: Iterable[Request]) -> set[int]:
    """The seconds that are outages."""
    sent: Counter[int] = Counter()
    failed: Counter[int] = Counter()
    for request in requests:
        second = math.floor(request.sent_s)
        sent[second] += request.times
        if request.error:
            failed[second] += request.times
    return {second for second, count in failed.items() if count >= max(SUFFERERS_MIN, OUTAGE_SHARE * sent[second])}


def _errors_of(requests: Sequence[Request], outages_of_all: set[int]) -> RequestCounts:
    """Outages are left out, unless there is nothing else. If they counted as usual, a short one before the fault would
    raise the bar so high that no later failures were harm."""
    outages = outages_of_all | _outages_in(requests)
    ordinary = [request for request in requests if math.floor(request.sent_s) not in outages] or requests
    failed = sum(request.times for request in ordinary if request.error)
    return RequestCounts(sum(request.times for request in ordinary), failed)
