"""Disk full: a file on each node's own file system takes the room, all of it or all but a little.

A node finds out by its next write, or, where a little is left, by looking how much that is; it steps aside until the
file is gone (:mod:`cluster.node.disk_trouble`). The proof is the free space as the kernel tells it.

The file lies on the node's disk, so that only that disk is full. The undo needs the disk mounted: where its node is off
it fails, the entry stays in the journal, and the reaper tries again once the node is on.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from chaos.errors import PlatformError
from chaos.faults.base import Effect, FaultUnavailable, Spec
from cluster.runtime.host import HostError

if TYPE_CHECKING:
    from chaos.nemesis.journal import JournalEntry
    from cluster.runtime.base import Cluster
    from cluster.runtime.host import Host

BLOCK_BYTES = 4096
SLACK_BYTES = 1 << 20
"""What a node may have let go of since, or a file system keeps for itself."""


class DiskFull:
    """See the module's text."""

    kind = "disk-full"

    def preflight(self, cluster: Cluster, spec: Spec) -> None:
        for name in spec.targets:
            if name in cluster.nodes and cluster.nodes[name].disk is None:
                raise FaultUnavailable(
                    f"disk-full: {name} has no disk of its own", hint="Choose nodes of the role storage."
                )

    def undo_record(self, cluster: Cluster, entry_id: str, spec: Spec) -> dict[str, Any]:
        off = [name for name in spec.targets if cluster.nodes[name].data_mount() is None]
        if off:
            raise FaultUnavailable(
                f"disk-full: {', '.join(off)} is off, and its disk is mounted only while it runs",
                hint="Fill the disk while the node is on.",
            )
        return {"nodes": list(spec.targets), "file": f"filler-{entry_id}"}

    def inject(self, cluster: Cluster, entry: JournalEntry, spec: Spec) -> str:
        sizes = [fill(cluster.host_of(name), path, left_bytes(spec)) for name, path in fillers(cluster, entry).items()]
        return f"{sum(sizes) >> 20} MiB taken on {', '.join(spec.targets)}"

    def verify(self, cluster: Cluster, entry: JournalEntry, spec: Spec) -> Effect:
        free = {name: free_bytes(cluster.host_of(name), path) for name, path in fillers(cluster, entry).items()}
        room = [f"{name} has {size >> 10:,} KiB free" for name, size in sorted(free.items())]
        if any(size > left_bytes(spec) + SLACK_BYTES for size in free.values()):
            return Effect("mismatch", "; ".join(room))
        return Effect("confirmed", "; ".join(room))

    def renew(self, cluster: Cluster, entry: JournalEntry) -> None:
        return

    def heal(self, cluster: Cluster, entry: JournalEntry) -> Effect | None:
        """Remove the files. Idempotent."""
        for name, path in fillers(cluster, entry).items():
            cluster.host_of(name).call("run", argv=["rm", "-f", path])
        return None


def left_bytes(spec: Spec) -> int:
    """What is to stay free."""
    return int(spec.options.get("left-mib", 0)) << 20


def free_bytes(host: Host, path: str) -> int:
    """How much can still be written beside a file."""
    blocks, size = host.call("run", argv=["stat", "-f", "-c", "%a %S", path.rpartition("/")[0]]).split()
    return int(blocks) * int(size)


def fill(host: Host, path: str, left: int) -> int:
    """Take the room of a file system, all but ``left`` bytes, with one file; how much that was."""
    before = free = free_bytes(host, path)
    offset, step = 0, free - left
    while step >= BLOCK_BYTES:
        wanted = step
        try:
            host.call("run", argv=["fallocate", "-o", str(offset), "-l", str(wanted), path])
        except HostError:
            # The node writes at the same time, and the file system needs room to keep account of the file. What there
            # was is taken.
            step //= 2
            if step < BLOCK_BYTES and free == before:
                raise
        offset += wanted
        free = free_bytes(host, path)
        step = min(step, free - left)
    return before - free


def fillers(cluster: Cluster, entry: JournalEntry) -> dict[str, str]:
    """Node to the host path of its filler. Raises :class:`PlatformError` where a disk is not mounted."""
    found = {}
    for name in entry.undo["nodes"]:
        mount = cluster.nodes[name].data_mount()
        if mount is None:
            raise PlatformError(f"{name} is off, and its disk is mounted only while it runs")
        found[name] = f"{mount}/{entry.undo['file']}"
    return found
