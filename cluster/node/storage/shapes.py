"""Partition schema changes on a storage node: the control plane sets a schema, the group's log replicates it."""

from __future__ import annotations

from cluster.core.paxos.errors import Busy, NotLeader
from cluster.core.shape import Shape
from cluster.node import calls
from cluster.node.replicas.answers import not_leader, replica_of
from cluster.node.replicas.host import ReplicaHost
from cluster.node.replicas.replica import Replica
from cluster.node.rpc import RpcError

COMMIT_WAIT_S = 1.5


class ShapeServices:
    """Serves the RPC ``set-shape``, by which the control plane changes a partition's schema."""

    def __init__(self, host: ReplicaHost) -> None:
        self._host = host
        self._proposed: dict[str, int] = {}
        """By group: the newest version proposed here, so that of two calls at once the older cannot come later."""
        host.on_gone.append(lambda group: self._proposed.pop(group, None))
        host.rpc.register_async(calls.SET_SHAPE, self._set_shape, tuple[str, Shape])

    async def _set_shape(self, sender: str, params: tuple[str, Shape]) -> int:
        """Set a partition's schema, and return its version once it is committed; idempotent.

        Refused as ``stale-plan`` where the group has a newer one, ``not-leader`` with a hint where this replica does
        not lead, ``not-yet`` where it was not committed in time.
        """
        group, shape = params
        if not sender.startswith("autoadmin-"):
            raise RpcError("forbidden", "only the control plane sets shapes")
        replica = replica_of(self._host, group)
        if not replica.serving:
            raise not_leader(replica)
        applied = replica.shape.version if replica.shape is not None else 0
        known = max(applied, self._proposed.get(group, 0))
        if known > shape.version:
            raise RpcError("stale-plan", f"{group} has the shape of version {known}")
        if applied < shape.version:
            self._proposed[group] = shape.version
            await self._propose(replica, shape)
        return shape.version

    async def _propose(self, replica: Replica, shape: Shape) -> None:
        group = replica.spec.group
        try:
            replica.reshape(shape)
        except (NotLeader, Busy) as error:
            raise RpcError("not-leader", "") from error

        def done() -> bool:
            return replica.shape is not None and replica.shape.version >= shape.version

        if not await replica.wait_for(done, COMMIT_WAIT_S):
            raise RpcError("not-yet", group)
