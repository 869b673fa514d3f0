"""A split gives the item at its key to neither child."""

from __future__ import annotations

from cluster.core.partition.memtable import Write
from cluster.node.process import Node
from cluster.node.replicas.replica import Replica
from cluster.node.replicas.splits.copy import SplitCopy
from cluster.node.storage.node import StorageNode


class WithoutBorder(SplitCopy):
    def share(self, child: Replica, rows: list[Write]) -> list[Write]:
        return [row for row in super().share(child, rows) if not row[0].startswith(self.plan.key)]


def install(node: Node) -> None:
    if isinstance(node.role, StorageNode):
        node.role.splits.make = WithoutBorder
