"""Measures what a request costs, and which links between services it uses."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from statistics import median
from typing import NamedTuple

from chaos.audit.copy.sandbox import Sandbox
from chaos.audit.model.layout import Link
from reports.rundir.clock import boot_s

IDLE_S = 2.0
TIMES = 5
SOME, MOST = 0.25, 0.7
TIME_MAX_S = 3.0
"""For the requests of one measurement; there are at least two."""


class Use(NamedTuple):
    """The links between services that a request uses, and the time that it takes."""

    links: set[Link]
    took_s: float
    """The median time of one request."""
    round_trips: Mapping[Link, float] = {}
    """How many packets with data one request sends over each link."""


class Reach:
    """Measures which links between services a request uses, by counting packets while nothing else loads the copy."""

    def __init__(self, sandbox: Sandbox, stores: Collection[str]) -> None:
        self._sandbox = sandbox
        self._stores = stores
        self.idle: dict[Link, float] = {}
        """Packets a second."""

    def measure_idle(self) -> None:
        before = self._sandbox.requests()
        self._sandbox.sleep(IDLE_S)
        self.idle = {link: packets / IDLE_S for link, packets in (self._sandbox.requests() - before).items()}

    def of(self, request: Callable[[], object], times: int = TIMES, afterwards_s: float = 0.0) -> Use:
        """``afterwards_s`` is for work in the background."""
        began_s = boot_s()
        before = self._sandbox.requests()
        took_s: list[float] = []
        while len(took_s) < 2 or (len(took_s) < times and sum(took_s) < TIME_MAX_S):
            sent_s = boot_s()
            request()
            took_s.append(boot_s() - sent_s)
        self._sandbox.sleep(afterwards_s)
        counted = self._sandbox.requests() - before
        elapsed_s = boot_s() - began_s
        added = {link: packets - self.idle.get(link, 0.0) * elapsed_s for link, packets in counted.items()}
        round_trips = {link: packets / len(took_s) for link, packets in added.items()}
        return Use(links_used(added, len(took_s), self._stores), median(took_s), round_trips)


def links_used(added: Mapping[Link, float], requests: int, stores: Collection[str]) -> set[Link]:
    """The links that some requests have used, by the packets that they have added to each."""
    # A proxy shares requests out among replicas, so each link may get only a part.
    links = {link for link, packets in added.items() if packets > SOME * requests}
    for store in stores:
        # A heartbeat must not make a store seem tested, so most requests must have reached it by some way.
        ways = {link for link in links if link[1] == store}
        if sum(added[link] for link in ways) <= MOST * requests:
            links -= ways
    return links
