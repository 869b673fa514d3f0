"""Judges by a game day's requests whether each HTTP route hung, failed or was slow, during the fault or after. Pure."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from statistics import median, mode
from typing import NamedTuple

from chaos.audit.model.layout import Link
from reports.audit.result import Cell, Writes
from reports.phrases import latency, whole_percent
from reports.rundir import CheckResult
from reports.rundir.history import UNANSWERED
from reports.rundir.verdict import AlertReview

TAIL_S = 3.0
STUCK_S = 1.0
"""A shorter wait may be chance."""
ERRORS_MAX = 0.1
"""The share of a route's requests that may fail without being a finding."""


class Request(NamedTuple):
    """One request of the load: when it was sent, how long it took, and its error, if any."""

    sent_s: float
    took_s: float
    error: str | None

    @property
    def ended_s(self) -> float:
        return self.sent_s + self.took_s


@dataclass
class Observation:
    """The evidence that an audit takes from one game day: requests, services that stayed down, logs and lost data.

    Times are seconds since the game day began.
    """

    run: str = ""
    trouble: str = ""
    """Why it proves nothing."""
    has_left_a_fault: bool = False
    """Whether Blackstart has failed to revert a fault, as when something holds a disk. The copy then has it still."""
    injected_s: float = 0.0
    healing_s: float = 0.0
    healthy_s: float = 0.0
    """When the last service became healthy."""
    ended_s: float = 0.0
    requests: dict[str, list[Request]] = field(default_factory=dict)
    """By route, in the order of sending."""
    down: dict[str, str] = field(default_factory=dict)
    """Why services were unhealthy at the end."""
    back_late: dict[str, float] = field(default_factory=dict)
    """The services that became healthy only with the last requests or after them, and when. Those that did so after
    the game day are also in ``down``."""
    logs: dict[str, str] = field(default_factory=dict)
    """What each service has printed meanwhile."""
    is_final: bool = False
    """Whether a longer wait would have changed nothing, because nothing starts a service that has exited."""
    watched_s: float = 0.0
    """Until when the workers were awaited."""
    corrupt: dict[str, str] = field(default_factory=dict)
    """What is wrong with SQLite files afterwards, by path."""
    intact: list[str] = field(default_factory=list)
    vanished: dict[str, str] = field(default_factory=dict)
    """What new containers lack, by service."""
    lost_at_stop: dict[str, str] = field(default_factory=dict)
    """What even the same containers lack after a restart, by service."""
    redirected: dict[str, str] = field(default_factory=dict)
    """Where new containers send the routes that the old ones answered with a page."""
    kept: list[str] = field(default_factory=list)
    """The stores and journeys whose writes they still have."""
    doubts: dict[str, str] = field(default_factory=dict)
    """What could not be judged, by the label of its gap."""
    rates: Mapping[Link, float] = field(default_factory=dict)
    """Packets with requests per second, during the fault."""
    writes: Writes | None = None
    journey: CheckResult | None = None
    """If the load has journeys, or declares its writes."""
    rehearsed: Sequence[CheckResult] = ()
    """The claims of a restore or an upgrade."""
    exposed_writes: Mapping[str, int] = field(default_factory=dict)
    """By journey, the writes that began during the fault and were stored, whatever their answer."""
    attempted_writes: Mapping[str, int] = field(default_factory=dict)
    """The same, with those that were not stored."""
    services_checked: int = 0
    """The number of containers whose recovery was looked at."""
    busy_host: bool = False
    """Whether other processes competed for the processors during the last requests."""
    busy_while_recovering: bool = False
    """Whether they did so at any time after the fault."""
    answers_without_load: bool = False
    """Whether the load's URLs worked once it had ended. They are asked only on a busy host."""
    is_first: bool = False
    """Whether it was the first play on a new copy."""
    cores: float = 0.0
    """How many processors the copy and its load have kept busy on average; with several copies, all of them."""
    crowded: bool = False
    """Whether the machine's processors were all in use for a while, by whatever."""
    alerts: AlertReview | None = None

    @property
    def waited_s(self) -> float:
        return max(self.ended_s, self.watched_s) - self.healing_s


def slow_above_s(usual_s: float) -> float:
    return max(5 * usual_s, usual_s + 0.25)


def usual_latencies(baseline: Observation) -> dict[str, float]:
    """The median latency of each route that had no error."""
    usual_s = {}
    for route, requests in baseline.requests.items():
        if not errors_of(requests):
            usual_s[route] = median(request.took_s for request in requests)
    return usual_s


def errors_of(requests: Sequence[Request]) -> list[str]:
    return [request.error for request in requests if request.error]


def _is_timeout(error: str) -> bool:
    """The load's own, for the answer or for a connection."""
    return error == UNANSWERED or error.startswith("TimeoutError")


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
    """Judges one HTTP route by its requests in one game day: whether it hung, timed out or kept failing.

    A request hangs if it is unanswered for ``timeout_s``.
    """

    def __init__(self, name: str, usual_s: float, seen: Observation, timeout_s: float) -> None:
        self._seen, self._timeout_s = seen, timeout_s
        self.requests = seen.requests.get(name, [])
        # A list grows with the audit's own writes, and so does the time that it takes.
        before_s = [request.took_s for request in self.requests if request.ended_s < seen.injected_s]
        self._usual_s = max(usual_s, median(before_s or [0.0]))
        self.during = [request for request in self.requests if self._met_the_fault(request)]
        self.tail = self._tail()

    def _met_the_fault(self, request: Request) -> bool:
        if request.sent_s >= self._seen.healing_s:
            return False
        # Those in flight at the injection count if they got stuck: a locustfile's users then send no more.
        return request.sent_s >= self._seen.injected_s or request.ended_s > self._seen.injected_s + STUCK_S

    def _tail(self) -> list[Request]:
        """The requests that show how the route ended: those of the last seconds, or of a rarely called route the last
        one, if all services were healthy by then."""
        seen = self._seen
        since_s = max(seen.healing_s, seen.ended_s - TAIL_S)
        tail = [request for request in self.requests if request.sent_s >= since_s or request.ended_s >= seen.ended_s]
        if tail:
            return tail
        return [request for request in self.requests[-1:] if request.sent_s >= max(seen.healing_s, seen.healthy_s)]

    def waiting(self) -> Waiting:
        hung = next(filter(self._hung, self.during), None)
        if hung is not None:
            return Waiting.QUEUED if self._queued(hung) else Waiting.HUNG
        released = next(filter(self._released, self.during), None)
        if released is None or self._timed_out_before(released):
            return Waiting.ENDED
        return Waiting.RELEASED

    def times_out(self) -> bool:
        """Whether the fault slowed requests down or made them fail, and the route ended them by itself."""
        felt = any(request.error or request.took_s > slow_above_s(self._usual_s) for request in self.during)
        return felt and self.waiting() is Waiting.ENDED

    def _hung(self, request: Request) -> bool:
        return min(request.took_s, self._seen.healing_s - request.sent_s) >= self._timeout_s

    def _released(self, request: Request) -> bool:
        waited_s = self._seen.healing_s - request.sent_s
        return request.ended_s >= self._seen.healing_s and waited_s > max(STUCK_S, slow_above_s(self._usual_s))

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
            ended = request.ended_s < self._seen.healing_s and request.took_s > slow_above_s(self._usual_s)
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

    def is_failing(self) -> bool:
        """Whether the route still had more than a few errors at the end."""
        return len(errors_of(self.tail)) > ERRORS_MAX * len(self.tail)

    def failed_before(self) -> bool:
        """Whether the route had more than a few errors just before the fault."""
        began_s = self._seen.injected_s - STUCK_S  # the fault may strike a little before it is reported
        before = [request for request in self.requests if began_s - TAIL_S <= request.ended_s < began_s]
        # Its first errors may be those of connections that an earlier fault has broken.
        return bool(errors_of(before[-2:])) and len(errors_of(before)) > ERRORS_MAX * len(before)

    def is_overloaded(self) -> bool:
        """Whether the route was still slow at the end."""
        if self.is_starved():
            return True
        return bool(self.tail) and median(request.took_s for request in self.tail) > slow_above_s(self._usual_s)

    def is_starved(self) -> bool:
        """Whether, on a busy host, its last requests ran into the time limit although the service works: others
        succeeded, or it has answered since, having worked off what the load had queued."""
        errors = errors_of(self.tail)
        if not (self._seen.busy_host and self.is_failing() and all(map(_is_timeout, errors))):
            return False
        return len(errors) < len(self.tail) or self._seen.answers_without_load

    def last_seen_failing(self) -> bool:
        """Whether its last request failed, too early to say that the route does not recover."""
        return not self.tail and bool(errors_of(self.requests[-1:]))
