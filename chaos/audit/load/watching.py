"""Reads the requests of a game day's load while it runs."""

from __future__ import annotations

from collections.abc import Callable
from operator import attrgetter

from chaos.audit.judging.observation import Host
from reports.judges.harm.baseline import Baselines, Request
from reports.judges.harm.history import requests_by_route
from reports.rundir import RunDir
from reports.rundir.clock import boot_s
from reports.rundir.history import REQUEST, GrowingHistory, Operation
from reports.rundir.host import read_host_samples


class LoadWatch:
    """Tells what has become of the HTTP requests of a running game day. Times are seconds of the run."""

    def __init__(self, run: RunDir, redact: Callable[[str], str] = str) -> None:
        self._run = run
        self._redact = redact
        self._history = GrowingHistory(run.history)
        self._answered: dict[str, list[Request]] = {}

    def now_s(self) -> float:
        return boot_s() - self._run.start_boot_s

    def ended(self) -> dict[str, list[Request]]:
        """The requests that have ended, by route."""
        now_s = self.now_s()
        return {route: [one for one in sent if one.ended_s <= now_s] for route, sent in self._requests().items()}

    def decided(self, baselines: Baselines) -> tuple[dict[str, list[Request]], float]:
        """The requests by route, and the time before which each has either ended or become slow.

        Quick answers come in first, so the requests after that time would show a route as better than it is.
        """
        by_route = self._requests()
        now_s = until_s = self.now_s()
        for route, sent in by_route.items():
            for index, request in enumerate(sent):
                if request.ended_s <= now_s:
                    continue
                sent[index] = Request(request.sent_s, now_s - request.sent_s, None)
                if route not in baselines.broken and not baselines.suffers(route, sent[index]):
                    until_s = min(until_s, request.sent_s)
        return by_route, until_s

    def _requests(self) -> dict[str, list[Request]]:
        for route, sent in self._by_route(self._history.newly_answered()).items():
            self._answered.setdefault(route, []).extend(sent)
        unanswered = self._by_route(self._history.unanswered())
        by_route = {
            route: sorted([*self._answered.get(route, ()), *unanswered.get(route, ())], key=attrgetter("sent_s"))
            for route in self._answered | unanswered
        }
        return dict(sorted(by_route.items(), key=lambda route: route[1][0].sent_s))

    def _by_route(self, operations: list[Operation]) -> dict[str, list[Request]]:
        load = [operation for operation in operations if operation.op == REQUEST and not operation.is_final]
        return requests_by_route(load, round(self._run.start_boot_s * 1e9), self._redact)

    def host(self, since_s: float) -> Host:
        """How busy the machine has been since a time."""
        return Host.of(read_host_samples(self._run.host), since_s, self.now_s())
