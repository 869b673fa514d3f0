"""A replica's part in a scrub that found a difference: finer digests to locate it, and the rebuild that repairs it."""

from __future__ import annotations

from typing import Any

from cluster.node import calls
from cluster.node.replicas.answers import replica_of
from cluster.node.replicas.host import ReplicaHost
from cluster.node.replicas.replica import Replica
from cluster.node.rpc import RpcError


class RowScrub:
    def __init__(self, host: ReplicaHost) -> None:
        self._host = host
        rpc = host.rpc
        rpc.register_async(calls.SCRUB_LEAVES, self._on_leaves, dict[str, Any])
        rpc.register_async(calls.SCRUB_WATCH, self._on_watch, dict[str, Any])
        rpc.register_async(calls.SCRUB_ROWS, self._on_rows, dict[str, Any])
        rpc.register_async(calls.REBUILD_REPLICA, self._on_rebuild, dict[str, Any])

    def _replica(self, params: dict[str, Any]) -> Replica:
        return replica_of(self._host, str(params["group"]))

    async def _on_leaves(self, sender: str, params: dict[str, Any]) -> list[tuple[int, bytes]]:
        """The digests of ranges of keys at a barrier, by the number of the range."""
        digest = self._replica(params).digests.get(int(params["slot"]))
        if digest is None:
            raise RpcError("forgotten", params["slot"])
        return list(digest.leaves.items())

    async def _on_watch(self, sender: str, params: dict[str, Any]) -> bool:
        """Make a replica keep per-row digests of one key range at the next scrub barriers."""
        self._replica(params).watched_leaf = int(params["leaf"])
        return True

    async def _on_rows(self, sender: str, params: dict[str, Any]) -> list[tuple[bytes, bytes]]:
        """Keys, and digests of values, of the range that was asked for, at a barrier."""
        replica = self._replica(params)
        digest = replica.digests.get(int(params["slot"]))
        if digest is None:
            raise RpcError("forgotten", params["slot"])
        replica.watched_leaf = None
        return digest.rows

    async def _on_rebuild(self, sender: str, params: dict[str, Any]) -> bool:
        """Replace this replica's B-tree by that of one of ``sources``."""
        self._host.transfer.rebuild(self._replica(params), str(params["why"]), list(params["sources"]))
        return True
