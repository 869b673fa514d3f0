"""Replicas in zone c skip every write of one key in three: three copies that are not the same."""

from __future__ import annotations

from cluster.core.probes import Step, intercept
from cluster.core.side import is_side
from cluster.node.process import Node
from cluster.node.replicas.host import ReplicaHost
from cluster.node.replicas.replica import Replica


def install(node: Node) -> None:
    host = getattr(node.role, "host", None)
    if isinstance(host, ReplicaHost) and node.config.role == "storage" and node.config.az == "c":
        host.on_replica.append(_skip_some)


def _skip_some(replica: Replica) -> None:
    met: dict[bytes, int] = {}

    def planted(apply: Step, position: int, key: bytes, image: bytes | None) -> None:
        if is_side(key) or met.setdefault(key, len(met)) % 3:
            apply(position, key, image)

    intercept(replica.rows, "row-apply", planted)
