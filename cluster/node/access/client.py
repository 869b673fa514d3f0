"""How routers and storage nodes ask the identity and key services, and how long they go on without them [P22 §6.5]."""

from __future__ import annotations

from typing import Any

from cluster.node.config import NodeConfig
from cluster.node.rpc import Method, Rpc, RpcError

REFRESH_AFTER_S = 10.0
CALL_TIMEOUT_S = 0.4


class IdentityUnavailable(Exception):
    """No identity node answered."""


class IdentityClient:
    """Client of the identity nodes. Rejects directory versions older than the newest seen, so a lagging node cannot
    undo a revocation. Successive refreshes start at different nodes, so that none hides a change for long."""

    def __init__(self, config: NodeConfig, rpc: Rpc) -> None:
        self._rpc = rpc
        self.nodes = [peer.name for peer in config.of_role("identity", near=config.az)]
        self._version = 0

    def heard_of(self, version: int) -> None:
        self._version = max(self._version, version)

    async def ask(self, method: Method[tuple[int, Any], Any], subject: object, *, refreshing: bool = False) -> Any:
        """Ask the identity nodes in turn about an access key or a data key. Raises :class:`IdentityUnavailable`."""
        first = int(self._rpc.world.now() / REFRESH_AFTER_S) % max(1, len(self.nodes)) if refreshing else 0
        for node in self.nodes[first:] + self.nodes[:first]:
            try:
                version, answer = await self._rpc.call(node, method, (self._version, subject), CALL_TIMEOUT_S)
            except RpcError:
                continue
            if version >= self._version:
                self._version = version
                return answer
        raise IdentityUnavailable(method)
