"""Nothing holds the log while a snapshot is copied.

A copy that outlasts the usual tail of the log is useless when it ends, so the replica never heals while writes go on.
"""

from __future__ import annotations

from cluster.core.partition.retention import SnapshotHolds
from cluster.node.process import Node
from cluster.node.replicas.host import ReplicaHost


class _NoHolds(SnapshotHolds):
    def renew(self, member: int, slot: int, now: float) -> None:
        pass


def install(node: Node) -> None:
    host = getattr(node.role, "host", None)
    if isinstance(host, ReplicaHost):
        host.on_replica.append(lambda replica: setattr(replica.log, "holds", _NoHolds()))
