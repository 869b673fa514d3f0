"""Surges and growth among a system's faults: the method carries all of them out alike."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

from blackstart.errors import InputError
from chaos.planning.growth import KIND as GROW
from chaos.systems.dynamo.actions.growth import Growing
from chaos.systems.dynamo.actions.surge import KIND as SURGE
from chaos.systems.dynamo.actions.surge import Surging

if TYPE_CHECKING:
    from blackstart.fault import Spec
    from chaos.engine.system import Injection, Parts
    from loadgen.surges import Surge


class WithCapacity:
    """Implements :class:`chaos.engine.system.Faults`."""

    def __init__(self, parts: Parts, surges: Sequence[Surge]) -> None:
        self._targets = parts.targets
        self._load = parts.load
        self._surges = {surge.name: surge for surge in surges}
        self._to_come: list[str] = []

    def preflight(self, kind: str, spec: Spec) -> None:
        if kind == GROW:
            if self._targets.grow is None:
                raise InputError(f"'{spec.name}': no node can be added to this system")
            self._to_come += spec.targets
        elif kind != SURGE:
            there = tuple(name for name in spec.targets if name not in self._to_come)
            self._targets.faults.preflight(kind, replace(spec, targets=there))

    def prepare(self, kind: str, fault_id: str, spec: Spec) -> Injection:
        if kind == SURGE:
            return Surging(self._load, self._surges[spec.name])
        if kind == GROW and self._targets.grow is not None:
            return Growing(self._targets.grow, self._targets.watch, spec)
        return self._targets.faults.prepare(kind, fault_id, spec)

    def close(self) -> None:
        self._targets.faults.close()
