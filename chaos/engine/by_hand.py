"""One fault that a person brings into a running cluster, with no game day around it."""

from __future__ import annotations

from contextlib import closing, suppress
from typing import TYPE_CHECKING

from chaos.engine.corruption import CorruptionLedger, NodeEvents, reader
from chaos.engine.method import Method
from chaos.engine.realtime import RealClock
from chaos.engine.stop import StopRequest
from chaos.engine.system import Targets
from chaos.engine.watch import View, Watcher
from chaos.faults.base import Effect, FaultUnavailable, node_refs
from chaos.nemesis import reaper
from chaos.nemesis.nemesis import LeasedFaults
from chaos.nemesis.one_fault import found_by_hand
from chaos.planning.guard import BeyondBudget
from chaos.planning.plan import make_plan

if TYPE_CHECKING:
    from chaos.playbook.model import Playbook
    from cluster.runtime.base import Cluster

LEDGER = "corruption.jsonl"
"""The ledger of damage done by hand, in the cluster's state directory; a run has its own in its run directory."""


def inject_by_hand(cluster: Cluster, playbook: Playbook, seed: int) -> tuple[str, tuple[str, ...], Effect]:
    """Guard, journal, inject and verify the one action of ``playbook``, whose lease is its whole length.

    Returns the fault's id, its targets and its effect. The reaper lifts the fault when its lease is over.
    """
    from cluster.runtime.control import Control

    nodes = node_refs(cluster)
    with found_by_hand(playbook, nodes):
        plan = make_plan(playbook, nodes, seed)
    stop = StopRequest()
    faults = LeasedFaults(cluster, playbook.safety.lease)
    ledger = CorruptionLedger(cluster.state_dir / LEDGER, 0.0, _ignore)
    with Control(cluster.peers, cluster.key, cluster.id) as control, closing(Watcher(cluster, control, _ignore)) as it:
        it.poll()
        it.poll()  # who is behind shows only against an earlier round
        catch_up(ledger, cluster, it.view)
        targets = Targets(nodes, it, faults, active_harm=faults.active_harm)
        method = Method(playbook, plan, targets, ledger, RealClock(stop), _ignore, stop)
        method.preflight()
        reaper.start(cluster.id, cluster.state_dir)
        with faults.journal.lock("by-hand"):
            fault_id = faults.journal.free_id(entry.id.partition(".")[0] for entry in ledger.entries)
            try:
                with found_by_hand(playbook, nodes):
                    standing = method.inject(plan.actions[0], fault_id)
            except BeyondBudget as error:
                if it.view.whole:
                    raise
                raise BeyondBudget(f"{error.message}. {unwell(it.view)}") from error
        return fault_id, standing.action.targets, method.verify(standing)


def catch_up(ledger: CorruptionLedger, cluster: Cluster, view: View) -> None:
    """Learn what became of earlier damage: nobody followed the nodes' events meanwhile."""
    if not ledger.open():
        return
    NodeEvents(cluster, ledger, lambda: view.whole).close()  # which looks once more, and here for the first time
    with suppress(FaultUnavailable):  # a node that is off: what is on its disk counts as damaged until it is back
        ledger.settle(reader(cluster))


def unwell(view: View) -> str:
    """Why a cluster can bear less than usual at this moment, and what helps."""
    behind = f"{view.lacking} of its {len(view.groups)} groups have a replica that is silent or behind"
    return f"The cluster is not well just now: {behind}. Wait, and try again"


def _ignore(event: str, **fields: object) -> None:
    """Nobody keeps a timeline of what is done by hand."""
