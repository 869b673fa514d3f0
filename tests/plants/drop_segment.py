"""Some archived segments are acknowledged and never stored: holes. Which ones follows from their contents, so that
every agent drops the same and nobody fills the hole; never a group's first, and never one that a barrier ended."""

from __future__ import annotations

from cluster.core import archive
from cluster.core.archive import Manifest
from cluster.core.partition import entry_kinds
from cluster.core.paxos.messages import DATA
from cluster.core.probes import Step, intercept
from cluster.node.archive.archiver import Archiver
from cluster.node.archive.lane import ArchiveLane
from cluster.node.process import Node
from cluster.node.replicas import payload


def install(node: Node) -> None:
    archiver = getattr(node.role, "archiver", None)
    if not isinstance(archiver, Archiver):
        return

    async def planted(put: Step, lane: ArchiveLane, manifest: Manifest, data: bytes) -> None:
        if not dropped(manifest, data):
            await put(lane, manifest, data)

    intercept(archiver, "segment-upload", planted)


def dropped(manifest: Manifest, data: bytes) -> bool:
    """Whether a segment is not to be: about one in two."""
    last = archive.decode(data)[-1]
    barrier = last.kind == DATA and payload.peek(last.payload).kind == entry_kinds.BARRIER
    return manifest.first > 1 and not barrier and int(manifest.content[0], 16) % 2 == 0
