"""Leaders take every write, however full their members' disks are."""

from __future__ import annotations

from cluster.core.partition.machine import Proposer
from cluster.node.process import Node
from cluster.node.replicas.host import ReplicaHost


class Careless(Proposer):
    """Forgets each shortage that it is told of."""

    shortage = property(lambda self: None, lambda self, shortage: None)  # type: ignore[assignment]


def install(node: Node) -> None:
    host = getattr(node.role, "host", None)
    if isinstance(host, ReplicaHost):
        host.on_replica.append(lambda replica: setattr(replica.proposer, "__class__", Careless))
