"""Measures whether and when a fault has hurt the load's users, by the model in :mod:`reports.judges.harm`."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Sequence

from msgspec.structs import replace

from reports.judges.harm.baseline import WHOLE_LOAD, Baselines, Request, RequestCounts, Requests, between, total_of
from reports.judges.harm.history import requests_by_route
from reports.rundir import Operation
from reports.rundir.verdict import Harm, RouteImpact


class HarmMeter:
    """Measures the harm that faults do to each route of the load, against its baseline from before the first fault.

    ``first_fault_s`` ends the baseline. Times are seconds of the run. Routes that were broken then do not count.
    """

    def __init__(self, load: Sequence[Operation], start_ns: int, first_fault_s: float) -> None:
        self.first_fault_s = first_fault_s
        self._requests = requests_by_route(load, start_ns)
        before = {
            route: [request for request in sent if request.ended_s < first_fault_s]
            for route, sent in self._requests.items()
        }
        self._baselines = Baselines.of(before)

    def tally(self, begin_s: float, end_s: float) -> RequestCounts:
        """That of the requests which were sent within a period."""
        return total_of(self._baselines.tallies(between(self._requests, begin_s, end_s)).values())

    def by_second(self) -> list[tuple[int, RequestCounts]]:
        """The tally of each second in which requests were sent."""
        seconds: defaultdict[int, defaultdict[str, list[Request]]] = defaultdict(lambda: defaultdict(list))
        for route, sent in self._requests.items():
            for request in sent:
                seconds[math.floor(request.sent_s)][route].append(request)
        return [(at, total_of(self._baselines.tallies(seconds[at]).values())) for at in sorted(seconds)]

    def by_route(self, begin_s: float, end_s: float) -> list[RouteImpact]:
        """What became of the requests for each route that were sent within a period."""
        sent = between(self._requests, begin_s, end_s)
        impacts = []
        for route, tally in sorted(self._baselines.tallies(sent).items()):
            if not tally.requests:
                continue
            impact = RouteImpact(route=route, sent=tally.requests, failed=tally.failed, slow=tally.slow)
            if not self._is_usual(route, sent[route]):
                times_s = [round(request.sent_s, 3) for request in self._sufferers_among({route: sent[route]})]
                impact = replace(impact, began_s=min(times_s), ended_s=max(times_s))
            impacts.append(impact)
        return impacts

    def sufferers(self) -> list[Request]:
        """All requests that failed or were slow."""
        return self._sufferers_among(self._requests)

    def harm(self, injected_s: float, healed_s: float, end_s: float) -> Harm:
        """That of a fault, whose effects count until ``end_s``."""
        tally = self.tally(injected_s, end_s)
        counts = Harm(sent=tally.requests, failed=tally.failed, slow=tally.slow)
        # A short outage must not be thinned out by the quiet time after it.
        during = between(self._requests, injected_s, healed_s)
        sent = between(self._requests, injected_s, end_s)
        harmed = {*self._baselines.harmed(during), *self._baselines.harmed(sent)}
        if not harmed:
            return counts
        if WHOLE_LOAD not in harmed:
            # The stray errors of a sound route do not say when the harm began or ended.
            sent = {route: own for route, own in sent.items() if route in harmed or not self._is_usual(route, own)}
        times_s = [request.sent_s for request in self._sufferers_among(sent)]
        return replace(counts, began_s=min(times_s), ended_s=max(times_s))

    def _is_usual(self, route: str, requests: Sequence[Request]) -> bool:
        baseline = self._baselines.of_route(route)
        return baseline.explains(baseline.tally(requests))

    def _sufferers_among(self, requests: Requests) -> list[Request]:
        return [one for route, sent in requests.items() for one in sent if self._baselines.suffers(route, one)]
