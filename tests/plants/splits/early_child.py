"""To shorten the pause, children begin to answer as soon as their copy is ready, and the parent stops afterwards."""

from __future__ import annotations

from cluster.core.partition.lifecycle import ReplicaState
from cluster.core.splits.lineage import Split
from cluster.node.process import Node
from cluster.node.replicas.replica import Replica
from cluster.node.storage.node import StorageNode

HEAD_START_S = 0.05


def install(node: Node) -> None:
    if not isinstance(node.role, StorageNode):
        return
    service, decide = node.role.splits, node.role.splits.decide

    async def planted(parent: Replica, plan: Split) -> Split:
        service.initialise(plan._replace(slot=parent.applied, clock=parent.proposer.clock))
        parent.lifecycle.resume(ReplicaState.SPLITTING)
        parent.release_requests()
        await parent.host.world.sleep(HEAD_START_S)
        if parent.lifecycle.phase is ReplicaState.ACTIVE:
            parent.lifecycle.pause(ReplicaState.SPLITTING)
        return await decide(parent, plan)

    service.decide = planted  # type: ignore[method-assign]
    service.has_stopped = lambda parent: True  # type: ignore[method-assign]
