"""A split leaves the index changes that were not sent yet with the parent."""

from __future__ import annotations

from cluster.core.partition.memtable import Write
from cluster.core.side import OUTBOX
from cluster.node.process import Node
from cluster.node.replicas.replica import Replica
from cluster.node.replicas.splits.copy import SplitCopy
from cluster.node.storage.node import StorageNode


class WithoutOutbox(SplitCopy):
    def share(self, child: Replica, rows: list[Write]) -> list[Write]:
        return [row for row in super().share(child, rows) if not row[0].startswith(OUTBOX)]


def install(node: Node) -> None:
    if isinstance(node.role, StorageNode):
        node.role.splits.make = WithoutOutbox
