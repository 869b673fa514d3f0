"""A leader that lacks unarchived log waits the full time for another replica to upload it, without asking them.

Each gap in the archive costs that wait in a parent and again in its children, while restores hang.
"""

from __future__ import annotations

from cluster.core.archive import Tip
from cluster.core.probes import Step, intercept
from cluster.node.process import Node
from cluster.node.replicas.replica import Replica


async def _never(_: Step, replica: Replica, tip: Tip) -> bool:
    return False


def install(node: Node) -> None:
    archiver = getattr(node.role, "archiver", None)
    if archiver is not None:
        intercept(archiver.holes, "lost-log-ask", _never)
