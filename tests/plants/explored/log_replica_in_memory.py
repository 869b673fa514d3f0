"""Log replicas keep all their log in memory."""

from __future__ import annotations

from math import inf

from cluster.node.process import Node
from cluster.node.replicas.host import ReplicaHost


def install(node: Node) -> None:
    host = getattr(node.role, "host", None)
    if isinstance(host, ReplicaHost):
        host.log_replicas.step_bytes = lambda: inf  # type: ignore[method-assign]
