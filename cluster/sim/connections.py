"""Faults of connections in the simulator.

Clients have streams, which are refused or reset. Nodes have datagrams where real ones keep one connection for each
direction, opened by the first message (:mod:`cluster.real.network`). So a direction counts as open if it was used in
the present lives of both nodes, and is cut while it can have no connection: real nodes, too, just drop the messages.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import ExitStack, closing
from typing import Final

from cluster.sim.loop import Life
from cluster.sim.simulation import Simulation

PROBE_PORT: Final = 9


def refuse(sim: Simulation, node: str, peers: Sequence[str]) -> Callable[[], None]:
    """Refuse new connections between a node and its peers; return a function that reverts the fault."""
    undo, ways = ExitStack(), _both_ways(node, peers)
    sim.streams.refusing += ways
    undo.callback(_take_back, sim.streams.refusing, ways)
    still_open = [way for way in ways if all(name in sim.nodes for name in way)]
    began_s, lives = sim.now, [sim.nodes[name] for name in (node, *peers) if name in sim.nodes]
    seen = -1

    def cut_closed() -> None:
        nonlocal seen
        before, seen = seen, sum(it.lives for it in lives)
        for source, target in list(still_open) if before != seen else ():
            started_s = max(sim.nodes[source].started_s, sim.nodes[target].started_s)
            if started_s >= began_s or not sim.network.used_after(source, target, started_s):
                still_open.remove((source, target))
                undo.callback(sim.network.cut([source], [target], one_way=True))

    cut_closed()
    sim.loop.watchers.append(cut_closed)
    undo.callback(sim.loop.watchers.remove, cut_closed)
    return undo.close


def reset(sim: Simulation, node: str, peers: Sequence[str]) -> Callable[[], None]:
    """Reset connections between a node and its peers once they carry data; return a function that reverts this."""
    undo, ways = ExitStack(), _both_ways(node, peers)
    sim.streams.resetting += ways
    undo.callback(_take_back, sim.streams.resetting, ways)
    undo.callback(sim.network.cut([node], [peer for peer in peers if peer in sim.nodes]))
    return undo.close


def _both_ways(node: str, peers: Sequence[str]) -> Counter[tuple[str, str]]:
    return Counter(way for peer in peers for way in ((node, peer), (peer, node)))


def _take_back(faults: Counter[tuple[str, str]], ways: Counter[tuple[str, str]]) -> None:
    faults -= ways  # in place, and without leaving zeros


class _Talker(asyncio.Protocol):
    """The protocol for both ends of a connection probe. The first event at either end decides the result."""

    def __init__(self, heard: list[str]) -> None:
        self._heard = heard

    def data_received(self, data: bytes) -> None:
        self._heard.append("connected")

    def connection_lost(self, exc: Exception | None) -> None:
        self._heard.append("reset" if isinstance(exc, ConnectionResetError) else "silent")


def reach(sim: Simulation, source: str, target: str) -> str:
    """Probe a connection, advancing virtual time; return ``connected``, ``refused``, ``reset`` or ``silent``."""
    heard: list[str] = []
    with closing(sim.streams.listen(target, Life(target), PROBE_PORT, lambda: _Talker(heard))):
        try:
            stream, _ = sim.run(sim.streams.connect(source, None, target, PROBE_PORT, lambda: _Talker(heard)))
        except OSError as error:
            return "refused" if isinstance(error, ConnectionRefusedError) else "silent"
    stream.write(b"?")
    sim.run_until(lambda: bool(heard))
    stream.abort()
    return heard[0]
