"""Load balancers in front of a region's routers: one address for the region, and one for each zone's clients.

``python -m cluster.runtime.balancer PLAN`` takes a :class:`Plan` as JSON, writes the ports that it listens on to the
plan's ``ready``, and runs until it is killed.

As with a real one, requests fail until health checks have noticed a dead router, and none is sent twice.
"""

from __future__ import annotations

import asyncio
import json
import random
import sys
from collections.abc import Iterator, Sequence
from functools import partial
from itertools import count
from pathlib import Path

import msgspec

from blackstart._shared.files import replace_file
from cluster.runtime.forwarder import DiversionFile, HostPort, forward
from cluster.runtime.shift import read_shift
from reports.rundir.clock import boot_s

LOOPBACK = "127.0.0.1"
REGION = ""
"""Stands for the region where ports are listed by zone."""
CHECK_EVERY_S = 0.5
CHECK_TIMEOUT_S = 1.0
THRESHOLD = 2
"""So many checks in a row change a router's state."""


class Target(msgspec.Struct, frozen=True):
    """A router. ``address`` is its own, by which a deployment names it."""

    zone: str
    place: HostPort
    address: str = ""


class Plan(msgspec.Struct, frozen=True):
    """``shift`` and ``diversions`` are the files that say which zone is left, and which routers are to restart."""

    routers: list[Target]
    ready: str
    shift: str
    diversions: str = ""

    def command(self) -> list[str]:
        return [sys.executable, "-m", "cluster.runtime.balancer", msgspec.json.encode(self).decode()]


class Router:
    """A router, and whether it is in service."""

    def __init__(self, target: Target) -> None:
        self.target = target
        self.is_healthy = True
        self._dissent = 0

    def note(self, has_answered: bool) -> None:
        if has_answered == self.is_healthy:
            self._dissent = 0
            return
        self._dissent += 1
        if self._dissent >= THRESHOLD:
            self.is_healthy, self._dissent = has_answered, 0

    async def watch(self) -> None:
        while True:
            try:
                async with asyncio.timeout(CHECK_TIMEOUT_S):
                    self.note(await self._answers())
            except OSError:
                self.note(False)
            await asyncio.sleep(CHECK_EVERY_S)

    async def _answers(self) -> bool:
        reader, writer = await asyncio.open_connection(*self.target.place)
        try:
            writer.write(b"GET / HTTP/1.1\r\nHost: balancer\r\n\r\n")
            return (await reader.readline()).startswith(b"HTTP/1.1 200")
        finally:
            writer.transport.abort()


class Balancer:
    """Gives each connection an order of the routers, and each request the first of these that is fit."""

    def __init__(self, plan: Plan) -> None:
        self._plan = plan
        self._routers = [Router(target) for target in plan.routers]
        self._zones = list(dict.fromkeys(target.zone for target in plan.routers))
        self._diversions = DiversionFile(plan.diversions)
        self._left = ""

    async def serve(self) -> None:
        ports = _earlier_ports(Path(self._plan.ready))
        for zone in (REGION, *self._zones):
            connected = partial(self._connected, zone, count())
            server = await asyncio.start_server(connected, LOOPBACK, ports.get(zone, 0), backlog=1024)
            ports[zone] = server.sockets[0].getsockname()[1]
        replace_file(Path(self._plan.ready), json.dumps(ports).encode())
        await asyncio.gather(self._follow_shift(), *(router.watch() for router in self._routers))

    async def _follow_shift(self) -> None:
        while True:
            self._left = read_shift(Path(self._plan.shift)).left_zone(boot_s())
            await asyncio.sleep(CHECK_EVERY_S)

    async def _connected(
        self, zone: str, turns: Iterator[int], reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        await forward(partial(self._place_among, self._order(zone, next(turns))), reader, writer)

    def _order(self, zone: str, turn: int) -> list[Router]:
        """No single router may get all who have lost theirs."""
        if zone == REGION:
            first = self._routers[turn % len(self._routers)]
            return [first, *random.sample(self._routers, len(self._routers))]
        own = self._zones.index(zone)
        return sorted(
            self._routers, key=lambda router: (self._zones.index(router.target.zone) - own) % len(self._zones)
        )

    def _place_among(self, routers: Sequence[Router]) -> HostPort:
        """A zone that is left still serves if no other does."""
        return min(routers, key=lambda it: (not self._serves(it), it.target.zone == self._left)).target.place

    def _serves(self, router: Router) -> bool:
        address = router.target.address
        return router.is_healthy and (not address or self._diversions.place_of(address, 0)[0] == address)


def _earlier_ports(ready: Path) -> dict[str, int]:
    """Those that clients know, if this is a restart."""
    return dict(json.loads(ready.read_text())) if ready.exists() else {}


if __name__ == "__main__":
    asyncio.run(Balancer(msgspec.json.decode(sys.argv[1], type=Plan)).serve())
