"""A split's child that lacks unarchived log begins to wait for it only once its parent is archived.

Each generation adds its wait to the one before. Replicas do not ask each other either, since that would hide the wait.
"""

from __future__ import annotations

from cluster.core.archive import Tip
from cluster.core.probes import Step, intercept
from cluster.node.archive.lane import ArchiveLane
from cluster.node.process import Node
from cluster.node.replicas.replica import Replica


class _TooEarly(Exception):
    """Ends a child's step before it looks at its log."""


async def _stop_at_parent(awaits_parent: Step, lane: ArchiveLane) -> bool:
    if await awaits_parent(lane):
        raise _TooEarly
    return False


async def _end_early(step: Step, lane: ArchiveLane) -> None:
    try:
        await step(lane)
    except _TooEarly:
        return


async def _never(_: Step, replica: Replica, tip: Tip) -> bool:
    return False


def install(node: Node) -> None:
    archiver = getattr(node.role, "archiver", None)
    if archiver is not None:
        intercept(archiver, "parent-await", _stop_at_parent)
        intercept(archiver, "archive-step", _end_early)
        intercept(archiver.holes, "lost-log-ask", _never)
