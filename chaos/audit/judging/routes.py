"""Judges by a game day's requests what a fault did to each HTTP route while it lasted. Pure."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace
from enum import Enum, auto
from math import inf
from statistics import median, mode

from blackstart._shared.phrases import latency, whole_percent
from chaos.audit.judging.errors import errors_of, is_timeout
from chaos.audit.judging.observation import TAIL_S, Observation
from chaos.audit.planning.effects import LIMITS
from reports.judges.audit import Cell
from reports.judges.harm.baseline import Baselines, Request, Requests

STUCK_S = 1.0
"""A shorter wait may be chance, and the fault may strike that long before it is reported."""
EARLIER_S = 1e6
"""Puts the requests of another run before all of this one."""


def baselines_for(usual: Requests, seen: Observation, *, judges_latency: bool) -> Baselines:
    """The baselines of the routes that work without a fault, from their ``usual`` requests and those before this one.

    A list grows with the audit's own writes, and so does the time that it takes.
    """
    requests = {}
    for route, of_discovery in usual.items():
        before = _before_the_fault(seen, route)
        if has_failed_before(seen, route, of_discovery):
            before = [request for request in before if not request.error]
        before += _under_way(seen, route)
        requests[route] = [*(one._replace(sent_s=one.sent_s - EARLIER_S) for one in of_discovery), *before]
    baselines = Baselines.of(requests)
    if judges_latency:
        return baselines
    routes = {route: replace(baseline, p99_s=inf) for route, baseline in baselines.routes.items()}
    return Baselines(routes, replace(baselines.whole, p99_s=inf))


def _before_the_fault(seen: Observation, route: str) -> list[Request]:
    return [request for request in seen.requests.get(route, ()) if request.ended_s < seen.injected_s - STUCK_S]


def _under_way(seen: Observation, route: str) -> list[Request]:
    """The successes just before the fault was reported, with the time that they had taken before it can have struck.

    A route that has become slow has no others.
    """
    safe_s = seen.injected_s - STUCK_S
    successes = [request for request in seen.requests.get(route, ()) if not request.error]
    under_way = [request for request in successes if request.sent_s < safe_s <= request.ended_s < seen.injected_s]
    return [request._replace(took_s=safe_s - request.sent_s) for request in under_way]


def has_failed_before(seen: Observation, route: str, usual: Collection[Request]) -> bool:
    """Whether a route was already failing just before the fault."""
    before = _before_the_fault(seen, route)
    before = [request for request in before if request.ended_s >= seen.injected_s - STUCK_S - TAIL_S]
    # Its first errors may be those of connections that an earlier fault has broken.
    if not errors_of(before[-2:]):
        return False
    baseline = Baselines.of({route: list(usual)}).of_route(route)
    failed = baseline.tally(before)._replace(slow=0)
    return baseline.is_harm(failed) or failed.failed == failed.requests > 1


class Waiting(Enum):
    """How a route's requests waited for a service that was silent."""

    ENDED = auto()
    """None waited, or a timeout ended the wait."""
    RELEASED = auto()
    """The fault ended before a timeout could show."""
    QUEUED = auto()
    """One was unanswered for the whole timeout, but behind calls that do time out."""
    HUNG = auto()


class Route:
    """Judges one HTTP route by its requests during a fault: whether it hung, timed out, failed or was slow.

    A request hangs if it is unanswered for ``timeout_s``. If it ``may_poll``, as a journey does that waits for a job,
    what counts as one request can be many that were all answered.
    """

    def __init__(self, name: str, usual_s: float, seen: Observation, timeout_s: float, *, may_poll: bool) -> None:
        self._seen, self._timeout_s = seen, timeout_s
        self._may_poll = may_poll
        self.requests = seen.requests.get(name, [])
        before_s = [request.took_s for request in self.requests if request.ended_s < seen.injected_s]
        self._usual_s = max(usual_s, median(before_s or [0.0]))
        self._slow_s = LIMITS.slow_above_s(self._usual_s)
        self.during = [request for request in self.requests if self._met_the_fault(request)]
        self.after = [request for request in self.requests if request.sent_s >= seen.healing_s]

    def _met_the_fault(self, request: Request) -> bool:
        if request.sent_s >= self._seen.healing_s:
            return False
        # Those in flight at the injection count if they got stuck: a locustfile's users then send no more.
        return request.sent_s >= self._seen.injected_s or request.ended_s > self._seen.injected_s + STUCK_S

    def waiting(self) -> Waiting:
        hung = next(filter(self._hung, self.during), None)
        if hung is not None:
            return Waiting.QUEUED if self._queued(hung) else Waiting.HUNG
        released = next(filter(self._released, self.during), None)
        if released is None or self._timed_out_before(released) or self._has_polled_for_long():
            return Waiting.ENDED
        return Waiting.RELEASED

    def times_out(self) -> bool:
        """Whether the fault slowed requests down or made them fail, and the route ended them by itself."""
        felt = any(request.error or request.took_s > self._slow_s for request in self.during)
        return felt and self.waiting() is Waiting.ENDED

    def _hung(self, request: Request) -> bool:
        if self._was_answered_in_parts(request):
            return False
        return min(request.took_s, self._seen.healing_s - request.sent_s) >= self._timeout_s

    def _was_answered_in_parts(self, request: Request) -> bool:
        return self._may_poll and request.took_s >= self._timeout_s and not is_timeout(request.error or "")

    def _released(self, request: Request) -> bool:
        waited_s = self._seen.healing_s - request.sent_s
        return request.ended_s >= self._seen.healing_s and waited_s > max(STUCK_S, self._slow_s)

    def _has_polled_for_long(self) -> bool:
        """A write's last part may have hung until the fault ended, but not for two timeouts."""
        polled = filter(self._was_answered_in_parts, self.during)
        return any(min(one.ended_s, self._seen.healing_s) - one.sent_s >= 2 * self._timeout_s for one in polled)

    def _queued(self, hung: Request) -> bool:
        """Whether an earlier request of this route, which was answered in time, explains half of the wait."""
        for earlier in self.during:
            answered = earlier.sent_s < hung.sent_s and earlier.ended_s < self._seen.healing_s
            if answered and earlier.ended_s >= hung.sent_s + self._timeout_s / 2:
                return True
        return False

    def _timed_out_before(self, released: Request) -> bool:
        """Whether the route has shown a timeout that would also have ended ``released``, had the fault gone on."""
        waited_s = self._seen.healing_s - released.sent_s
        for request in self.during:
            ended = request.ended_s < self._seen.healing_s and request.took_s > self._slow_s
            # Twice, because the wait for a connection and that for the answer may add up.
            if ended and waited_s <= 2 * request.took_s:
                return True
        return False

    def cell(self, *, can_hang: bool) -> Cell:
        """The route's entry in the matrix of routes by fault."""
        sent = len(self.during)
        if not sent:
            return Cell("unknown", "no requests")
        if can_hang and self.waiting() is Waiting.HUNG:
            return Cell("hangs", "hangs", sent)
        if errors := errors_of(self.during):
            return Cell("errors", f"{whole_percent(len(errors) / sent)} errors", sent, len(errors), mode(errors))
        more_s = median(request.took_s for request in self.during) - self._usual_s
        if more_s > max(self._usual_s, 0.1):
            return Cell("slower", f"+{latency(1000 * more_s)}", sent)
        return Cell("unaffected", "ok", sent)
