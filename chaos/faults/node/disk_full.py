"""Disk full: a file takes the free space of each target's own file system."""

from __future__ import annotations

from pydantic import Field

from blackstart.capabilities import Disk
from blackstart.change import ENDED, Change, Effect, Lease
from blackstart.fault import Fault, Spec
from blackstart.options import Strict

MIB = 1 << 20
SLACK_BYTES = MIB
"""Space that a node may have freed since, or that the file system reserves."""


class DiskFullOptions(Strict):
    """Options of the ``disk-full`` fault: how much disk space stays free."""

    left_mib: float = Field(
        default=0, ge=0, le=1 << 20, description="MiB that stay free; a node steps aside when a sixteenth is left"
    )


class DiskFull(Fault[DiskFullOptions, Disk]):
    """A file fills the targets' disks. It is removed ``for`` later."""

    name = "disk-full"
    takes = DiskFullOptions
    verb = "had its disk filled up"
    undone = "remove the file that fills the disk"
    requires = (Disk,)
    needs_disk = True
    ends_process = True

    def prepare(self, machine: Disk, spec: Spec, lease: Lease) -> Change:
        change = machine.fill(lease, spec.targets, int(self.options.left_mib * MIB))
        if spec.may_be_repaired:  # or the little that a restart frees would pass for a repair
            return change
        return Change(change.apply, change.undo)

    def verify(self, machine: Disk, spec: Spec, lease: Lease) -> Effect:
        def effect(free: int | None) -> Effect:
            limit = self.options.left_mib * MIB + SLACK_BYTES
            return ENDED if free is None else Effect.of(free <= limit, f"{free >> 10:,} KiB free")

        return Effect.worst({node: effect(machine.free_bytes(node)) for node in spec.targets})
