"""The ``deploy`` actions of a game day."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import AbstractContextManager
from pathlib import Path
from types import ModuleType
from typing import Any

from chaos.actions import Planned
from chaos.playbook import Playbook
from cluster.gameday.playbook.deploy import DeployAction
from cluster.gameday.releases.deployer import LOOK_S, Deployer, Surroundings, plan
from cluster.gameday.releases.fleet import DeployableFleet
from cluster.gameday.releases.ledger import Ledger
from cluster.runtime.releases import Release
from reports.rundir.events import Emit
from reports.rundir.vocabulary.game_days import FaultState

TURN_S = 0.01
"""Minimum pause between steps, so that a due fault can be injected."""


class Deployments:
    """Runs ``deploy`` actions, with the ledger in ``directory``. A seeded bug may define ``install_deployer``."""

    def __init__(
        self,
        playbook: Playbook,
        fleet: DeployableFleet,
        directory: Path,
        alarms: Callable[[], Sequence[str]],
        emit: Emit,
        plant: ModuleType | None = None,
    ) -> None:
        self._options = {n: it.with_ for n, it in enumerate(playbook.method) if isinstance(it, DeployAction)}
        self._fleet = fleet
        self._directory = directory
        self._alarms = alarms
        self._emit = emit
        self._plant = plant
        self._built: dict[int, Release] = {}
        self._over: set[str] = set()

    def prepare(self, action: Planned) -> None:
        """Build the release before the load begins. Raises ``InputError`` if it cannot be deployed."""
        options = self._options[action.number]
        release = self._built[action.number] = self._fleet.build(options.release, options.label, options.flaw)
        plan(self._fleet, 0, release, action.targets, options)

    def play(
        self,
        action: Planned,
        turn: AbstractContextManager[Any],
        under_fault: Callable[[], Collection[str]],
    ) -> Iterator[float]:
        options, ledger = self._options[action.number], Ledger(self._directory)
        number = ledger.draw_number()
        while options.after is not None and options.after not in self._over:
            yield LOOK_S
        with turn:
            it = plan(self._fleet, number, self._built[action.number], action.targets, options)
        around = Surroundings(
            self._alarms, under_fault, lambda told: self._emit("deployment", name=action.name, **told)
        )
        deployer = Deployer(it, self._fleet, ledger, around)
        if self._plant is not None and hasattr(self._plant, "install_deployer"):
            self._plant.install_deployer(deployer)
        self._as_fault(action, "injecting")
        self._as_fault(action, "injected", f"deployment {number} of {it.release.name} begins")
        while it.under_way:
            with turn:
                wait_s = deployer.step()
            yield max(wait_s, TURN_S)
        self._as_fault(action, "confirmed", it.says())  # the ``deployments`` check verifies this
        self._as_fault(action, "healed")
        self._over.add(action.name)

    def _as_fault(self, action: Planned, state: FaultState, detail: str = "") -> None:
        targets = list(action.targets)
        self._emit("fault", name=action.name, fault_kind=action.kind, targets=targets, state=state, detail=detail)
