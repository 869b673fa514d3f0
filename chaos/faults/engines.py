"""Faults on several engines have their undo in two places before they are in: the journal, and each engine's outpost.

The reaper beside the controller lifts them when that process dies. The outposts do it when its whole machine, or the
way from there, is gone.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, cast

from chaos.errors import PlatformError
from chaos.faults.base import Effect, Fault, Spec
from chaos.faults.kind import Step, step
from chaos.faults.node.disk_full import DiskFull, fillers
from chaos.faults.node.power_off import PowerOff
from chaos.faults.node.restart import Restart
from chaos.machines import nft
from cluster.runtime.docker import container_of
from cluster.runtime.engine import at_once
from cluster.runtime.host import Host, HostError

if TYPE_CHECKING:
    from chaos.nemesis.journal import JournalEntry
    from cluster.runtime.base import Cluster
    from cluster.runtime.swarm.cluster import SwarmCluster

GRACE_S = 5.0
"""An outpost waits so long beyond the lease: the reaper, who can tell what became of the fault, comes first."""
HEALING_S = 60.0
LIFTED = "an engine lifted the fault early: it had not heard from the controller for longer than the lease"


class OnEngines:
    """Implements :class:`chaos.faults.base.Fault` around another one."""

    def __init__(self, fault: Fault) -> None:
        self.kind = fault.kind
        self._fault = fault

    def preflight(self, cluster: Cluster, spec: Spec) -> None:
        self._fault.preflight(cluster, spec)

    def undo_record(self, cluster: Cluster, entry_id: str, spec: Spec) -> dict[str, Any]:
        return self._fault.undo_record(cluster, entry_id, spec)

    def inject(self, cluster: Cluster, entry: JournalEntry, spec: Spec) -> str:
        def arm(host: Host) -> None:
            host.call("arm", tag=entry.id, undo=undo_on(host, cluster, entry), lease_s=entry.lease_s + GRACE_S)

        everywhere(cluster, arm)
        return self._fault.inject(cluster, entry, spec)

    def verify(self, cluster: Cluster, entry: JournalEntry, spec: Spec) -> Effect:
        return self._fault.verify(cluster, entry, spec)

    def renew(self, cluster: Cluster, entry: JournalEntry) -> None:
        if not extend(cluster, entry, entry.lease_s + GRACE_S):
            raise PlatformError(LIFTED)
        self._fault.renew(cluster, entry)

    def heal(self, cluster: Cluster, entry: JournalEntry) -> Effect | None:
        try:
            everywhere(cluster, lambda host: host.call("hello"))
            held = extend(cluster, entry, HEALING_S)
            effect = self._fault.heal(cluster, entry)
        except Exception:
            with contextlib.suppress(HostError):  # one engine that is away must not keep the fault in on the others
                extend(cluster, entry, 0.0)
            raise
        everywhere(cluster, lambda host: host.call("disarm", tag=entry.id))
        return effect if held else Effect("not-confirmed", LIFTED)


def everywhere(cluster: Cluster, work: Callable[[Host], Any]) -> list[Any]:
    return at_once(work, cast("SwarmCluster", cluster).outposts.values())


def extend(cluster: Cluster, entry: JournalEntry, lease_s: float) -> bool:
    """Whether every engine still holds the fault."""
    return all(everywhere(cluster, lambda host: host.call("extend", tag=entry.id, lease_s=lease_s)))


def undo_on(host: Host, cluster: Cluster, entry: JournalEntry) -> list[Step]:
    """What one engine has to do. Rules inside a node and routers' bad answers end by timeouts of their own."""
    undo, steps = entry.undo, []
    if "table" in undo:
        steps.append(step("on_bridge", call="nft", args={"text": nft.delete_table(undo["table"])}))
    for name in cluster.by_host(it for it in entry.targets if it in cluster.nodes).get(host, ()):
        if "victims" in undo:
            steps += undo["victims"][name]["undo"]
        if entry.kind == DiskFull.kind:
            steps.append(step("run", argv=["rm", "-f", fillers(cluster, entry)[name]]))
        if entry.kind in (PowerOff.kind, Restart.kind) or undo.get("boots"):
            devices = [disk.device] if (disk := cluster.nodes[name].disk) else []
            steps.append(step("start_container", name=container_of(cluster.id, name), devices=devices))
    return steps
