"""A full disk under a program that may die of it, and cannot start again before there is room."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from chaos.errors import PlatformError
from chaos.faults.base import Effect, Spec
from chaos.faults.containers.needs import containers
from chaos.faults.kind import ENDED
from chaos.faults.node.disk_full import DiskFull
from chaos.faults.stepwise import holders
from cluster.runtime.base import RuntimeFailed
from cluster.runtime.host import HostError

if TYPE_CHECKING:
    from chaos.nemesis.journal import JournalEntry
    from cluster.runtime.base import Cluster

DYING_S = 2.0


class ContainerDiskFull(DiskFull):
    """A container that has ended stays off until the fault is over."""

    ends_process = True

    def inject(self, cluster: Cluster, entry: JournalEntry, spec: Spec) -> str:
        told = []
        for name in spec.targets:
            try:
                told.append(super().inject(cluster, _only(entry, name), replace(spec, targets=(name,))))
            except (HostError, PlatformError) as error:
                _raise_unless_dead(cluster, name, error)
                told.append(f"{name} ended while its disk was being filled")
        return "; ".join(told)

    def verify(self, cluster: Cluster, entry: JournalEntry, spec: Spec) -> Effect:
        effects = {}
        for name in spec.targets:
            try:
                effects[name] = super().verify(cluster, _only(entry, name), spec)
            except (HostError, PlatformError) as error:
                _raise_unless_dead(cluster, name, error)
                effects[name] = ENDED
        return Effect.worst(effects)

    def heal(self, cluster: Cluster, entry: JournalEntry) -> Effect | None:
        it = containers(cluster)
        for name in filter(it.inspect, entry.undo["nodes"]):
            if it.process(name) is not None:
                try:
                    super().heal(cluster, _only(entry, name))
                except PlatformError:  # it has ended just now
                    pass
            if it.process(name) is None:
                it.empty_file(name, entry.undo["file"])
                if name not in holders(cluster, "process"):
                    it.boot([name])
                super().heal(cluster, _only(entry, name))
        return None


def _only(entry: JournalEntry, name: str) -> JournalEntry:
    return replace(entry, undo=entry.undo | {"nodes": [name]})


def _raise_unless_dead(cluster: Cluster, name: str, error: Exception) -> None:
    """Raises the error again unless the node's end explains it: its disk is reached through its process."""
    try:
        cluster.wait_dead([name], timeout_s=DYING_S)
    except RuntimeFailed:
        raise error from None
