"""Injects and reverts single faults on the nodes of a target file, with no game day around them."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any

from blackstart._shared.documents.variables import Variables
from blackstart.errors import InputError
from chaos.engine.ad_hoc import LEDGER, AdHocFault, inject_ad_hoc, plan_ad_hoc, unrecorded
from chaos.engine.corruption import CorruptionLedger
from chaos.engine.environment import AdHocTarget, Undone
from chaos.machines import claims
from chaos.machines.docker.engine import at_once
from chaos.machines.registry import connect
from chaos.nemesis import reaper
from chaos.nemesis.healing import Healed, heal_all
from chaos.nemesis.journal import Journal
from chaos.nemesis.nemesis import Nemesis
from chaos.playbook import Playbook
from chaos.systems import file
from chaos.systems.health import TargetHealth
from chaos.systems.locks import occupied, records
from chaos.systems.resolve import find, refuse_impossible, system_on
from chaos.systems.subject import nodes_of


def inject_on_targets(path: Path, playbook: Playbook, seed: int) -> AdHocFault:
    """Inject a playbook's only fault into the external system that the target file at ``path`` describes."""
    variables = Variables(os.environ, settable=False)
    targets = file.load(path, variables)
    # A node that an earlier fault keeps off could not be found again.
    earlier = (it for it in records(path) if it.digest == targets.digest() and Journal(it.directory).entries())
    record = next(earlier, None) or find(path, variables).record
    plan = plan_ad_hoc(playbook, nodes_of(record), seed)
    with occupied(record, "fault inject") as machine:
        health = TargetHealth(machine, targets.roles, unrecorded, system_on(machine, targets))
        at_once(health.poll, machine.nodes)
        refuse_impossible(plan, playbook, machine, health.view.group_views())
        ledger = CorruptionLedger(record.directory / LEDGER, 0.0, unrecorded)
        return inject_ad_hoc(playbook, plan, Nemesis(machine, playbook.safety.lease), health, ledger)


def revert_ad_hoc(path: Path, *, force: bool) -> list[Healed]:
    """Revert every fault injected through this target file, even if the file has since changed."""
    found, healed = records(path), []
    if not found and not path.exists():
        raise InputError(f"there is no target file {path}")
    for record in found:
        if (users := claims.uses(record.directory)) and not force:
            raise InputError(f"{users[0]} is working on {path}", hint="Nothing was done. Use --force to proceed.")
        machine = connect(record)
        healed += heal_all(machine, Journal(record.directory))
        reaper.forget_targets(machine)
    return healed


class TargetFileFaults(AdHocTarget):
    """Injects and reverts single faults on the nodes of a target file, outside a game day."""

    option = "targets"

    def __init__(self, path: Path, *, force: bool) -> None:
        self.name = str(path)
        self._path = path
        self._force = force
        self.last_resort = f"undo them by hand, and then run 'blackstart fault heal --targets {path} --dismiss'"

    def inject(self, playbook: Playbook, seed: int, as_written: dict[str, Any]) -> dict[str, Any]:
        return inject_on_targets(self._path, playbook, seed).to_json()

    def revert_all(self) -> list[Undone]:
        healed = revert_ad_hoc(self._path, force=self._force)
        return [Undone(entry.id, entry.kind, entry.name, error) for entry, _, error in healed]

    def dismiss_all(self) -> None:
        for record in records(self._path):
            journal = Journal(record.directory)
            for entry in journal.entries():
                with journal.lock(entry.id):
                    journal.remove(entry.id)
            reaper.forget_targets(connect(record))
