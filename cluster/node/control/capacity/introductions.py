"""Tells every node of the storage nodes that were added since it started.

Whoever adds a node writes it into all configurations, and tells any node of the control plane. Each of those passes
what it knows on until everybody has answered, so that a node which was cut off just then learns it later.
"""

from __future__ import annotations

import asyncio

from cluster.node import calls
from cluster.node.config import NodeConfig, Peer
from cluster.node.rpc import TIMEOUT, Responder, Rpc, RpcError
from cluster.world import World

TELL_TIMEOUT_S = 1.0


class Introductions:
    """Announces added nodes to the cluster. Every control plane node, leader or not, serves the ``introduce`` RPC."""

    def __init__(self, world: World, config: NodeConfig, rpc: Rpc) -> None:
        self._world = world
        self._config = config
        self._rpc = rpc
        self._added: dict[str, Peer] = {}
        rpc.register(calls.INTRODUCE, self._on_introduce, list[Peer])

    def start(self) -> None:
        """Announce all added nodes again at startup, in case an earlier incarnation did not finish."""
        self._introduce([peer for peer in self._config.peers if peer.added])

    def _on_introduce(self, sender: str, added: list[Peer], responder: Responder) -> None:
        self._introduce(added)
        responder.reply()

    def _introduce(self, added: list[Peer]) -> None:
        """Announce all nodes added so far, not just the new ones: two added at once must learn of each other."""
        self._added |= {peer.name: peer for peer in added}
        if added:
            self._world.spawn(self._tell_all(list(self._added.values())), "introductions")

    async def _tell_all(self, added: list[Peer]) -> None:
        nodes = {peer.name: None for peer in (*self._config.peers, *added) if peer.role not in ("client", "archive")}
        await asyncio.gather(*(self._tell(node, added) for node in nodes))

    async def _tell(self, node: str, added: list[Peer]) -> None:
        while True:
            try:
                await self._rpc.call(node, calls.ADD_PEERS, added, TELL_TIMEOUT_S)
            except RpcError as error:
                if error.code == TIMEOUT:
                    continue
            return
