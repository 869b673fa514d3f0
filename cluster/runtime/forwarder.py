"""A TCP proxy that, like a load balancer, keeps a cluster's endpoints open while a router is replaced.

``forwarder.py ADDRESS '{"18000": ["198.18.7.17", 8000]}' DIVERSIONS`` prints a line once it listens and forwards until
it is killed. ``DIVERSIONS`` is the file in which a deployment names another router for one that it restarts. Nothing
else diverts: a router that fails takes its endpoint along, and no request is ever sent twice.

Standard library only; it carries people's clients and SDKs, not load drivers, which sit inside the cluster's network.
"""

from __future__ import annotations

import asyncio
import json
import sys
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from cluster.runtime.state import ClusterState

HostPort = tuple[str, int]

LISTENING = "listening"
CHUNK = 1 << 16
CONNECT_TIMEOUT_S = 5.0
REREAD_S = 0.05
REQUEST_LINE_END = b" HTTP/1.1\r\n"


def routers_of(record: ClusterState, http_port: int) -> dict[int, HostPort]:
    """Map each published port to its router's address, for the forwarder's command line."""
    found = [(record.port_of(az), record.published_router(az)) for az in record.endpoints]
    return {port: (router.address, http_port) for port, router in found if port and router}


class DiversionFile:
    """A cache of the file that redirects traffic from one router to another; reread on demand once it is stale."""

    def __init__(self, path: str) -> None:
        self._path = Path(path)
        self._known: dict[str, str] = {}
        self._until = 0.0

    def place_of(self, address: str, port: int) -> HostPort:
        if (now := time.monotonic()) >= self._until:
            self._until = now + REREAD_S
            try:
                self._known = json.loads(self._path.read_bytes())
            except OSError:
                self._known = {}
        return self._known.get(address, address), port


class Relay:
    """Proxies one client connection. SDKs keep connections open, so a redirect takes effect between two requests."""

    def __init__(
        self, router: Callable[[], HostPort], reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        self._router = router
        self._reader = reader
        self._writer = writer
        self._unanswered = 0
        """Never falls again once it is above 1: answers are not parsed, so a client that pipelines is not moved."""

    async def carry(self, first: bytes) -> bytes:
        """Relay data to and from the current router, until the client closes or starts a request that must go to
        another router. Returns the first bytes of that request. Raises :class:`OSError`."""
        place = self._router()
        async with asyncio.timeout(CONNECT_TIMEOUT_S):
            there, to_there = await asyncio.open_connection(*place)
        answers = asyncio.create_task(self._answers(there, place))
        try:
            while data := first or await self._reader.read(CHUNK):
                first, begun = b"", data.count(REQUEST_LINE_END)
                if not self._unanswered and (answers.done() or (begun and self._router() != place)):
                    return data
                self._unanswered += begun
                to_there.write(data)
                await to_there.drain()
            to_there.write_eof()  # a client may shut down its sending side, and still want its answer
            await answers
            return b""
        finally:
            answers.cancel()
            to_there.transport.abort()

    async def _answers(self, there: asyncio.StreamReader, place: HostPort) -> None:
        try:
            while data := await there.read(CHUNK):
                if self._unanswered == 1:
                    self._unanswered = 0
                self._writer.write(data)
                await self._writer.drain()
            # The goodbye of a router that is diverted from could cross the client's next request.
            if self._unanswered or self._router() == place:
                self._unanswered += 1  # what still comes could get no answer, so no other router is to have it
                self._writer.write_eof()
        except OSError:
            self._writer.transport.abort()  # who waits for an answer must not wait for one that cannot come


async def forward(router: Callable[[], HostPort], reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    """Serve a client. Its connection is closed at once where the router does not answer, or either side resets."""
    relay, request = Relay(router, reader, writer), b""
    try:
        while request := await relay.carry(request):
            pass
    except OSError:
        writer.transport.abort()
    finally:
        writer.close()


async def main(address: str, routers: str, diversions: str) -> None:
    place_of = DiversionFile(diversions).place_of
    for port, router in json.loads(routers).items():
        await asyncio.start_server(partial(forward, partial(place_of, *router)), address, int(port))
    print(LISTENING, flush=True)
    sys.stdout.close()
    await asyncio.Event().wait()


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
