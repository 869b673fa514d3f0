"""A split's child that lacks unarchived log begins to wait for it only once its parent is archived.

Each generation adds its wait to the one before. Replicas do not ask each other either, since that would hide the wait.
"""

from __future__ import annotations

from cluster.core.archive import Tip
from cluster.node.process import Node
from cluster.node.replicas.archiving.archiver import Archiver
from cluster.node.replicas.archiving.lane import ArchiveLane
from cluster.node.replicas.replica import Replica


class _TooEarly(Exception):
    """Ends a child's step before it looks at its log."""


class _OneAfterAnother(Archiver):
    async def _awaits_parent(self, lane: ArchiveLane) -> bool:
        if await super()._awaits_parent(lane):
            raise _TooEarly
        return False

    async def _step(self, lane: ArchiveLane) -> None:
        try:
            await super()._step(lane)
        except _TooEarly:
            return


async def _never(replica: Replica, tip: Tip) -> bool:
    return False


def install(node: Node) -> None:
    archiver = getattr(node.role, "archiver", None)
    if archiver is not None:
        archiver.__class__ = _OneAfterAnother
        archiver.holes._others_lack = _never
