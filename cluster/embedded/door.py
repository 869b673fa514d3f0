"""Controller access to an embedded cluster: one loopback port that serves the peer protocol for all nodes.

A caller names the node in its first frame, and proves that it holds the cluster's key, as it would at the node's own
port (:mod:`cluster.wire.frames`). From there its messages travel through the simulated network.
"""

from __future__ import annotations

import asyncio
from typing import Any, Final

from cluster.embedded.pace import RealPace
from cluster.embedded.sockets import Listener
from cluster.real.network import PeerConnection, PeerCounters, PeerOptions
from cluster.sim.network import SimEndpoint
from cluster.sim.simulation import Simulation
from cluster.wire.frames import (
    HANDSHAKE_BYTES_MAX,
    FrameError,
    FrameReader,
    HandshakeError,
    PeerIdentity,
    encode,
    sought,
)

OPTIONS: Final = PeerOptions()


class Door:
    """A loopback listener that connects callers who hold ``key`` to the simulated nodes of ``cluster``."""

    def __init__(self, sim: Simulation, pace: RealPace, cluster: str, key: bytes) -> None:
        self.sim = sim
        self.cluster = cluster
        self.key = key
        self._listener = Listener(sim.loop, pace, 0, lambda: _Caller(self))
        self.port = self._listener.port


class _Caller(asyncio.Protocol):
    """A controller's connection until its first frame names a node; :class:`PeerConnection` then takes over."""

    def __init__(self, door: Door) -> None:
        self._door = door
        self._reader = FrameReader(HANDSHAKE_BYTES_MAX, single=True)
        self._transport: Any = None

    def connection_made(self, transport: Any) -> None:
        self._transport = transport

    def data_received(self, data: bytes) -> None:
        try:
            frames = self._reader.feed(data)
            if not frames:
                return
            node = self._door.sim.nodes.get(sought(frames[0]))
        except (FrameError, HandshakeError):
            node = None
        if node is None or node.state == "off" or node.state == "exited":
            self._transport.abort()
            return
        connection = PeerConnection(_Hub(self._door, node.name), None, None, None)
        self._transport.set_protocol(connection)
        connection.connection_made(self._transport)
        connection.data_received(encode(*frames[0]))


class _Hub:
    """Adapter between one controller connection and a node of the simulated network."""

    def __init__(self, door: Door, node: str) -> None:
        self.loop: asyncio.AbstractEventLoop = door.sim.loop
        self.me = PeerIdentity(door.cluster, node, door.sim.nodes[node].lives)
        self.key = door.key
        self.options = OPTIONS
        self.counters = PeerCounters()
        self._network = door.sim.network
        self._caller = ""

    def jitter(self) -> float:
        return 0.5

    def register(self, connection: PeerConnection) -> None:
        """Attach an authenticated caller to the simulated network. Called on connect and after the handshake."""
        if connection.peer is not None:
            # A caller may have one name for several nodes; each node's answers must find their own connection.
            self._caller = f"{connection.peer.name}@{self.me.name}"
            self._network.attach(SimEndpoint(self._caller, None, lambda sender, payload: _answer(connection, payload)))

    def unregister(self, connection: PeerConnection) -> None:
        self._network.detach(self._caller)
        self._network.forget(self._caller, self.me.name)

    def on_backlog(self) -> None:
        """Ignore a message backlog: embedded nodes share one process, so they do not compete for cores."""

    def deliver(self, sender: str, payload: bytes) -> None:
        self._network.send(self._caller, self.me.name, payload)


def _answer(connection: PeerConnection, payload: bytes) -> None:
    if connection.queue is not None:
        connection.queue.put(payload)
