"""Load balancers in front of a cluster's published routers, one for each zone's clients.

``python -m cluster.runtime.balancer '{"a": [18001, 18002]}' FILE`` takes each zone's ports on loopback, the preferred
one first. It writes its own port for each zone to ``FILE``, and runs until it is killed.

As with a real one, requests fail until health checks have noticed a dead router, and none is sent twice.
"""

from __future__ import annotations

import asyncio
import json
import sys
from collections.abc import Mapping, Sequence
from functools import partial
from pathlib import Path

from cluster.runtime.forwarder import Place, forward
from reports.rundir.layout import replace_file

LOOPBACK = "127.0.0.1"
CHECK_EVERY_S = 0.5
CHECK_TIMEOUT_S = 1.0
THRESHOLD = 2
"""So many checks in a row change a router's state."""


class Router:
    """A published router, and whether it is in service."""

    def __init__(self, port: int) -> None:
        self.port = port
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
        reader, writer = await asyncio.open_connection(LOOPBACK, self.port)
        try:
            writer.write(b"GET / HTTP/1.1\r\nHost: balancer\r\n\r\n")
            return (await reader.readline()).startswith(b"HTTP/1.1 200")
        finally:
            writer.transport.abort()


def place_among(routers: Sequence[Router]) -> Place:
    """The first healthy router. If there is none, the zone's own is as good as any."""
    chosen = next((router for router in routers if router.is_healthy), routers[0])
    return LOOPBACK, chosen.port


async def balance(ports: Mapping[str, Sequence[int]], ready: Path) -> None:
    routers = {port: Router(port) for of_zone in ports.values() for port in of_zone}
    own_ports = {}
    for zone, of_zone in ports.items():
        choose = partial(place_among, [routers[port] for port in of_zone])
        server = await asyncio.start_server(partial(forward, choose), LOOPBACK, 0, backlog=1024)
        own_ports[zone] = server.sockets[0].getsockname()[1]
    replace_file(ready, json.dumps(own_ports).encode())
    await asyncio.gather(*(router.watch() for router in routers.values()))


if __name__ == "__main__":
    asyncio.run(balance(json.loads(sys.argv[1]), Path(sys.argv[2])))
