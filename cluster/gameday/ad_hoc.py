"""An ad hoc fault in a running cluster."""

from __future__ import annotations

from contextlib import closing, suppress

from blackstart.errors import FaultRefused
from chaos.engine.ad_hoc import LEDGER, AdHocFault, inject_ad_hoc, plan_ad_hoc, unrecorded
from chaos.engine.corruption import CorruptionLedger, reader
from chaos.engine.view import View
from chaos.machines.registry import machine_of
from chaos.nemesis.nemesis import Nemesis
from chaos.planning.guard import BeyondBudget
from chaos.planning.targets import node_refs
from chaos.playbook.model import Playbook
from cluster.gameday.evidence.node_events import NodeEvents
from cluster.gameday.watch import Watcher
from cluster.runtime import control
from cluster.runtime.base import Cluster


def inject_on_cluster(cluster: Cluster, playbook: Playbook, seed: int) -> AdHocFault:
    """Inject a playbook's only fault into a running cluster. The reaper reverts it when its duration has passed."""
    plan = plan_ad_hoc(playbook, node_refs(cluster), seed)
    ledger = CorruptionLedger(cluster.state_dir / LEDGER, 0.0, unrecorded)
    with (
        control.Control(cluster.peers, cluster.key, cluster.id) as calls,
        closing(Watcher(cluster, calls, unrecorded)) as watcher,
    ):
        watcher.poll()
        watcher.poll()  # lag shows only in comparison with an earlier round
        catch_up(ledger, cluster, watcher.view)
        try:
            return inject_ad_hoc(playbook, plan, Nemesis(machine_of(cluster), playbook.safety.lease), watcher, ledger)
        except BeyondBudget as error:
            if watcher.view.whole:
                raise
            raise BeyondBudget(f"{error.message}. {unwell(watcher.view)}") from error


def catch_up(ledger: CorruptionLedger, cluster: Cluster, view: View) -> None:
    """Update the corruption ledger with the detections and repairs that nodes have logged since the damage."""
    if not ledger.open():
        return
    NodeEvents(cluster, ledger, lambda: view.whole).close()  # close() reads the events once
    with suppress(FaultRefused):  # a node that is off: what is on its disk counts as damaged until it is back
        ledger.settle(reader(machine_of(cluster)))


def unwell(view: View) -> str:
    """A message that explains why the cluster currently tolerates fewer faults."""
    behind = f"{view.lacking} of its {len(view.groups)} groups have a replica that is silent or behind"
    return f"The cluster is degraded: {behind}. Wait, and try again"
