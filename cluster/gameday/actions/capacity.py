"""Adds surges and growth to a system's faults, so that the method runs them alike."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace

from blackstart.fault import Spec
from chaos.engine.system import Faults, Injection, Load, Watch
from cluster.gameday.actions.growth import Growing
from cluster.gameday.actions.surge import KIND as SURGE
from cluster.gameday.actions.surge import Surging
from cluster.gameday.playbook.grow import KIND as GROW
from loadgen.dynamodb.surges import Surge


class WithCapacity:
    """Wraps a system's fault factory to add the actions that surge the load and grow the cluster."""

    def __init__(
        self, faults: Faults, watch: Watch, load: Load, grow: Callable[[Sequence[str]], None], surges: Sequence[Surge]
    ) -> None:
        self._faults, self._watch, self._load, self._grow = faults, watch, load, grow
        self._surges = surges
        self._to_come: list[str] = []

    def preflight(self, kind: str, spec: Spec) -> None:
        if kind == GROW:
            self._to_come += spec.targets
        elif kind != SURGE:
            there = tuple(name for name in spec.targets if name not in self._to_come)
            self._faults.preflight(kind, replace(spec, targets=there))

    def prepare(self, kind: str, fault_id: str, spec: Spec) -> Injection:
        if kind == SURGE:
            parts = [surge for surge in self._surges if surge.name == spec.name]
            return Surging(self._load, parts, to_saturation=spec.options["to_saturation"])
        if kind == GROW:
            return Growing(self._grow, self._watch, spec)
        return self._faults.prepare(kind, fault_id, spec)

    def close(self) -> None:
        self._faults.close()
