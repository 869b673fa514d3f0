"""Single faults on the nodes of a target file, with no game day around them."""

from __future__ import annotations

import os
from pathlib import Path
from typing import TYPE_CHECKING

from chaos.engine.by_hand import LEDGER
from chaos.engine.corruption import CorruptionLedger
from chaos.engine.method import Method
from chaos.engine.realtime import RealClock
from chaos.engine.stop import StopRequest
from chaos.engine.system import Targets
from chaos.errors import InputError
from chaos.nemesis import reaper
from chaos.nemesis.healing import Healed, heal_all
from chaos.nemesis.journal import Journal
from chaos.nemesis.one_fault import found_by_hand
from chaos.planning.plan import make_plan
from chaos.targets import file
from chaos.targets.aim import find, nodes_of, refuse_impossible
from chaos.targets.faults import ForeignFaults
from chaos.targets.health import TargetHealth
from chaos.targets.tenancy import occupied, records
from cluster.documents.variables import Variables
from cluster.runtime import claims
from cluster.runtime.engine import at_once
from cluster.runtime.foreign import cluster_of

if TYPE_CHECKING:
    from chaos.faults.base import Effect
    from chaos.playbook import Playbook


def inject_on_targets(path: Path, playbook: Playbook, seed: int) -> tuple[str, tuple[str, ...], Effect]:
    """Inject the playbook's one action: the fault's id, its targets, and its effect."""
    variables = Variables(os.environ, settable=False)
    targets = file.load(path, variables)
    # A node that an earlier fault keeps off could not be found again.
    earlier = (it for it in records(path) if it.digest == targets.digest() and Journal(it.directory).entries())
    record = next(earlier, None) or find(path, variables).record
    nodes, stop = nodes_of(record), StopRequest()
    with occupied(record, "fault inject") as cluster, found_by_hand(playbook, nodes):
        plan, health = make_plan(playbook, nodes, seed), TargetHealth(cluster, targets.roles, _unrecorded)
        at_once(health.poll, cluster.nodes)
        refuse_impossible(plan, playbook, cluster, health.view.group_views())
        faults = ForeignFaults(cluster, health, playbook.safety.lease)
        ledger = CorruptionLedger(cluster.state_dir / LEDGER, 0.0, _unrecorded)
        system = Targets(nodes, health, faults, active_harm=faults.leased.active_harm)
        method = Method(playbook, plan, system, ledger, RealClock(stop), _unrecorded, stop)
        method.preflight()
        reaper.start(cluster.id, cluster.state_dir)
        fault_id = faults.leased.journal.free_id()
        try:
            standing = method.inject(plan.actions[0], fault_id)
        except BaseException:
            method.heal_rest()
            raise
        cluster.leave_unattended()
        return fault_id, standing.action.targets, method.verify(standing)


def heal_by_hand(path: Path, *, force: bool) -> list[Healed]:
    """Undo every fault that was aimed through this target file, whatever the file says by now."""
    found, healed = records(path), []
    if not found and not path.exists():
        raise InputError(f"there is no target file {path}")
    for record in found:
        if (users := claims.uses(record.directory)) and not force:
            raise InputError(f"{users[0]} is working on {path}", hint="Nothing was done. --force does it all the same.")
        cluster = cluster_of(record)
        healed += heal_all(cluster, Journal(record.directory))
        reaper.forget_targets(cluster)
    return healed


def _unrecorded(event: str, **fields: object) -> None:
    """A single fault has no timeline."""
