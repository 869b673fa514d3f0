"""Disk full: a file takes the free space of each target's own file system."""

from __future__ import annotations

from collections.abc import Sequence

from pydantic import Field

from blackstart._shared.phrases import listed
from blackstart.capabilities import Disk
from blackstart.change import ENDED, Change, Effect, Lease
from blackstart.errors import FaultRefused
from blackstart.fault import Fault, Spec
from blackstart.options import Strict
from chaos.faults.fields import Duration
from chaos.machines.files import TEMPORARY_BYTES
from chaos.machines.linux import Linux

MIB = 1 << 20
SLACK_BYTES = MIB
"""Space that a node may have freed since, or that the file system reserves."""
STEM_IN_DRILLS = "export"
"""The file's name tells the players no more than a forgotten one would."""
PROVING_FILLS = 2
PROOF_S = 5.0
"""How much longer than they should take those are awaited."""


class DiskFullOptions(Strict):
    """Options of the ``disk-full`` fault: how much disk space stays free, and whether it is freed in between."""

    left_mib: float = Field(
        default=0, ge=0, le=1 << 20, description="MiB that stay free; a node steps aside when a sixteenth is left"
    )
    every: Duration | None = Field(
        default=None,
        ge=0.01,
        le=2,
        description="the disk is freed and fills again this often, and so also in the middle of requests",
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

    def refusal(self, *, simulated: bool) -> str | None:
        return "its disks fill only once: leave out 'every'" if simulated and self.options.every else None

    def check(self, machine: Disk, spec: Spec) -> None:
        if self.options.every:
            _with_agent(machine)

    def prepare(self, machine: Disk, spec: Spec, lease: Lease) -> Change:
        left_bytes = int(self.options.left_mib * MIB)
        if spec.may_be_repaired and isinstance(machine, Linux) and not self.options.every:
            # It is renewed, or the little that a restart frees would pass for a repair.
            return machine.fill(lease, spec.targets, left_bytes, STEM_IN_DRILLS)
        change = machine.fill(lease, spec.targets, left_bytes)
        if every_s := self.options.every:
            flapping = _with_agent(machine).flap_filler(lease, spec.targets, left_bytes, every_s)
            return Change(change.apply, change.undo).then(flapping)
        return Change(change.apply, change.undo)

    def verify(self, machine: Disk, spec: Spec, lease: Lease) -> Effect:
        return Effect.worst({node: self._effect_on(machine, node) for node in spec.targets})

    def remains(self, machine: Disk, spec: Spec) -> str:
        if not machine.external:  # a node of our database steps aside, which is a mitigation
            return ""
        # A store that has got one more page takes writes until that is full, which may be minutes at a low rate.
        full_at = int(self.options.left_mib * MIB) + TEMPORARY_BYTES
        free = {node: machine.free_bytes(node) for node in spec.targets}
        full = [node for node, room in free.items() if room is not None and room <= full_at]
        return f"the disk of {listed(full)} is still full" if full else ""

    def verify_end(self, machine: Disk, spec: Spec, lease: Lease, restarted: Sequence[str]) -> Effect | None:
        if restarted or not self.options.every:
            return super().verify_end(machine, spec, lease, restarted)
        # The program that flaps may have ended early. A target that has died of the fault says nothing about that.
        effects = {node: self._effect_on(machine, node) for node in spec.targets}
        of_survivors = {node: effect for node, effect in effects.items() if effect is not ENDED}
        return Effect.worst(of_survivors) if of_survivors else None

    def _effect_on(self, machine: Disk, node: str) -> Effect:
        full_at = int(self.options.left_mib * MIB) + SLACK_BYTES
        if every_s := self.options.every:
            fills = _with_agent(machine).count_fills(node, full_at, PROVING_FILLS, PROVING_FILLS * every_s + PROOF_S)
            if fills is None:
                return ENDED
            return Effect.of(fills == PROVING_FILLS, f"watched, it was freed and full again {fills} times")
        free = machine.free_bytes(node)
        return ENDED if free is None else Effect.of(free <= full_at, f"{free >> 10:,} KiB free")


def _with_agent(machine: Disk) -> Linux:
    if not isinstance(machine, Linux):
        raise FaultRefused(f"the machine '{machine.name}' fills a disk only once: leave out 'every'")
    return machine
