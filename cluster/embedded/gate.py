"""Port forwarding from loopback to simulated nodes, so that real clients can reach the simulated network.

A connection goes on from a place in the simulated network, so that whatever cuts that place off, or ends the node,
does the same to the client: an answer that is held up, a connection that breaks, one that is refused. Where a port
leads to several nodes, as a region's endpoint does, a client that connects once more reaches one that lives.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from typing import Any, NamedTuple

from cluster.embedded.pace import RealPace
from cluster.embedded.sockets import Listener, SocketTransport
from cluster.sim.simulation import Simulation
from cluster.sim.streams import SimTransport


class Way(NamedTuple):
    """A route through the simulated network, from the clients' location to a node."""

    place: str
    node: str


class Gate:
    """Forwards a local port to simulated nodes; each connection goes to the first reachable one in ``ways``."""

    def __init__(
        self, sim: Simulation, pace: RealPace, ways: Sequence[Way], node_port: int, port: int, address: str
    ) -> None:
        self.sim = sim
        self._ways = ways
        self.node_port = node_port
        self._listener = Listener(sim.loop, pace, port, lambda: _Outside(self), address)
        self.port = self._listener.port

    def ways(self) -> list[Way]:
        """The routes in the order to try them; nodes that are down come last, since they cost a timeout."""
        return sorted(self._ways, key=lambda way: self.sim.nodes[way.node].state != "running")

    def close(self) -> None:
        self._listener.close()


class _Outside(asyncio.Protocol):
    """The client's side of a connection."""

    def __init__(self, gate: Gate) -> None:
        self._gate = gate
        self._inside: SimTransport | None = None
        self._transport: SocketTransport | None = None
        self._connecting: asyncio.Task[None] | None = None
        self._asked = False
        """Something was sent on since the last answer."""
        self._ended = False

    def connection_made(self, transport: Any) -> None:
        self._transport = transport
        transport.pause_reading()
        loop = self._gate.sim.loop
        self._connecting = loop.create_task(self._connect(transport), name="gate", context=loop.harness.copy())

    async def _connect(self, transport: SocketTransport) -> None:
        gate = self._gate
        for place, node in gate.ways():
            try:
                inside, _ = await gate.sim.streams.connect(
                    place, None, node, gate.node_port, lambda: _Inside(self, transport)
                )
                break
            except OSError:  # refused, or silent for long
                continue
        else:
            transport.abort()
            return
        if transport.is_closing():
            inside.abort()
            return
        self._inside = inside
        transport.resume_reading()

    def data_received(self, data: bytes) -> None:
        assert self._inside is not None
        self._asked = True
        self._inside.write(data)

    def eof_received(self) -> bool:
        """Handle a client's half-close: keep the connection open if a response is still pending."""
        self._ended = True
        return self._asked

    def answer(self, transport: SocketTransport, data: bytes) -> None:
        self._asked = False
        transport.write(data)
        if self._ended:
            transport.close()

    def pause_writing(self) -> None:
        if self._inside is not None:
            self._inside.pause_reading()

    def resume_writing(self) -> None:
        if self._inside is not None:
            self._inside.resume_reading()

    def connection_lost(self, exc: Exception | None) -> None:
        if self._inside is not None and not self._inside.is_closing():
            self._inside.close()


class _Inside(asyncio.Protocol):
    """The simulated side of a connection."""

    def __init__(self, outside: _Outside, transport: SocketTransport) -> None:
        self._outside = outside
        self._transport = transport

    def data_received(self, data: bytes) -> None:
        self._outside.answer(self._transport, data)

    def eof_received(self) -> bool:
        self._transport.close()
        return False

    def connection_lost(self, exc: Exception | None) -> None:
        if exc is not None:
            self._transport.abort()
        else:
            self._transport.close()
