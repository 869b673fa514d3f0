"""Full and rotten disks on hosts."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from chaos.faults.containers.rot import FileRot
from chaos.faults.hosts.armed import Armed, hosts
from chaos.faults.kind import Effect, FaultRefused, Kind, Step, Victim, step
from chaos.faults.node.disk_full import SLACK_BYTES, fill, free_bytes
from chaos.playbook.actions import DiskFullOptions

if TYPE_CHECKING:
    from chaos.faults.base import Spec
    from chaos.nemesis.journal import JournalEntry
    from cluster.runtime.base import Cluster


def filler(victim: Victim) -> str:
    return f"{victim.data}/filler-{victim.tag}"


class Fill(Kind[DiskFullOptions]):
    takes = DiskFullOptions
    needs_disk = True
    ends_process = True

    def undo(self, victim: Victim) -> list[Step]:
        return [step("take_file", path=filler(victim))]

    def inject(self, victim: Victim) -> None:
        fill(victim.host, filler(victim), self.options.left_mib << 20)

    def verify(self, victim: Victim) -> Effect:
        free = free_bytes(victim.host, filler(victim))
        return Effect.of(free <= (self.options.left_mib << 20) + SLACK_BYTES, f"{free >> 10:,} KiB are free")


class HostDiskFull(Armed):
    form = Fill


class HostRot(FileRot):
    """On one host at a time: damage is done in all its places or in none, and only one machine can promise that."""

    def undo_record(self, cluster: Cluster, entry_id: str, spec: Spec) -> dict[str, Any]:
        return super().undo_record(only(cluster, spec), entry_id, spec)

    def inject(self, cluster: Cluster, entry: JournalEntry, spec: Spec) -> str:
        return super().inject(only(cluster, spec), entry, spec)

    def verify(self, cluster: Cluster, entry: JournalEntry, spec: Spec) -> Effect:
        return super().verify(only(cluster, spec), entry, spec)


def only(cluster: Cluster, spec: Spec) -> Cluster:
    if len(spec.targets) != 1:
        raise FaultRefused(f"bit-rot damages one host at a time, not {len(spec.targets)}", hint="Say 'mode: one'.")
    return hosts(cluster).on(spec.targets[0])
