"""One fault outside a game day, on any system, with the same guard and verification."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, NamedTuple

from blackstart.change import Effect
from blackstart.nodes import NodeRef
from chaos.engine.corruption import CorruptionLedger
from chaos.engine.method import ActiveFault, Method
from chaos.engine.realtime import RealClock
from chaos.engine.stop import StopRequest
from chaos.engine.system import Targets, Watch
from chaos.nemesis.nemesis import Nemesis
from chaos.nemesis.one_fault import errors_as_flags
from chaos.planning.plan import RunPlan, make_plan
from chaos.playbook import Playbook

LEDGER = "corruption.jsonl"
"""The ledger of ad hoc damage, in the state directory. A run has its own in its run directory."""


class AdHocFault(NamedTuple):
    """A fault that was injected outside a game day, with its id and its observed effect."""

    id: str
    active: ActiveFault
    effect: Effect

    def to_json(self) -> dict[str, Any]:
        targets = list(self.active.action.targets)
        return {"id": self.id, "targets": targets, "state": self.effect.state, "detail": self.effect.detail}


def unrecorded(event: str, /, **fields: object) -> None:
    """Discards an event: ad hoc faults have no timeline."""


def plan_ad_hoc(playbook: Playbook, nodes: Sequence[NodeRef], seed: int) -> RunPlan:
    """Build the run plan of a playbook made from command-line flags. Error messages refer to those flags."""
    with errors_as_flags(playbook, nodes):
        return make_plan(playbook, nodes, seed)


def inject_ad_hoc(
    playbook: Playbook, plan: RunPlan, nemesis: Nemesis, watch: Watch, ledger: CorruptionLedger
) -> AdHocFault:
    """Check the blast radius of the plan's only fault, inject it and verify it. A failed injection is reverted."""
    stop, targets = StopRequest(), Targets(plan.nodes, watch, nemesis, active_harm=nemesis.active_harm)
    method = Method(playbook, plan, targets, ledger, RealClock(stop), unrecorded, stop, explain=False)
    method.preflight()
    used = [entry.id.partition(".")[0] for entry in ledger.entries]
    with nemesis.ad_hoc(used) as fault_id, errors_as_flags(playbook, plan.nodes):
        try:
            active = method.inject(plan.actions[0], fault_id)
        except BaseException:
            method.heal_rest()
            raise
    return AdHocFault(fault_id, active, method.verify(active))
