"""The control plane plans a second split of a partition, whose nodes take its end for the end by either plan."""

from __future__ import annotations

from cluster.core.splits.lineage import Split
from cluster.node.control.node import ControlPlaneNode
from cluster.node.process import Node
from cluster.node.replicas.replica import Replica
from cluster.node.storage.node import StorageNode


def install(node: Node) -> None:
    role = node.role
    if isinstance(role, ControlPlaneNode):
        planner, obstacle = role.admin.splits, role.admin.splits.obstacle
        planner.obstacle = lambda catalog, name: "" if name in catalog.splits else obstacle(catalog, name)  # type: ignore[method-assign]
    elif isinstance(role, StorageNode):

        def ended(parent: Replica, plan: Split) -> Split | None:
            if parent.split is None or parent.split.version == plan.version:
                return parent.split
            role.splits.initialise(plan._replace(slot=parent.split.slot, clock=parent.split.clock))
            return None

        role.splits.ended = ended  # type: ignore[method-assign]
