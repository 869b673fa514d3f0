"""A page that cannot be read counts as rot, even if the whole disk reads nothing for a while. Its B-tree is removed.

If that happens to every replica of a group, the rows whose log was trimmed are lost.
"""

from __future__ import annotations

from cluster.node.process import Node
from cluster.node.replicas.host import ReplicaHost


def install(node: Node) -> None:
    host = getattr(node.role, "host", None)
    if isinstance(host, ReplicaHost):
        # If the disk always passes its test, the page gets the blame.
        host.trees.pool.vfs._prove = lambda: None
