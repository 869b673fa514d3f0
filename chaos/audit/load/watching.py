"""Reads the requests of a game day's load while it runs."""

from __future__ import annotations

from collections.abc import Callable

from chaos.audit.judging.observation import Host
from reports.harm.baseline import Request
from reports.harm.history import requests_by_route
from reports.metrics import SLOW_S
from reports.rundir import RunDir
from reports.rundir.clock import boot_s
from reports.rundir.history import REQUEST, read_history
from reports.rundir.host import read_host_samples


class LoadWatch:
    """Tells what has become of the HTTP requests of a running game day. Times are seconds of the run."""

    def __init__(self, run: RunDir, redact: Callable[[str], str] = str) -> None:
        self._run = run
        self._redact = redact

    def now_s(self) -> float:
        return boot_s() - self._run.start_boot_s

    def requests(self) -> dict[str, list[Request]]:
        """By route. One that is still under way counts with the time that it has taken, once that may be slow."""
        operations, _ = read_history(self._run.history)
        load = [operation for operation in operations if operation.op == REQUEST and not operation.is_final]
        by_route = requests_by_route(load, round(self._run.start_boot_s * 1e9), self._redact)
        now_s = self.now_s()
        return {route: _as_of(now_s, requests) for route, requests in by_route.items()}

    def host(self, since_s: float) -> Host:
        """How busy the machine has been since a time."""
        return Host.of(read_host_samples(self._run.host), since_s, self.now_s())


def _as_of(now_s: float, requests: list[Request]) -> list[Request]:
    known = []
    for request in requests:
        waited_s = now_s - request.sent_s
        if request.ended_s <= now_s:
            known.append(request)
        elif waited_s > SLOW_S:
            known.append(Request(request.sent_s, waited_s, None))
    return known
