"""Faults that set a limit on the target's control group (:mod:`chaos.machines.agent.targetops.limits`)."""

from __future__ import annotations

from abc import abstractmethod
from typing import Any, ClassVar

from blackstart.change import Step, step
from blackstart.fault import OptionsT
from chaos.faults.kind import Kind
from chaos.machines.linux import Victim


class Limited(Kind[OptionsT]):
    """Base class of faults that set cgroup resource limits. Subclasses implement :meth:`limits` and ``verify``."""

    undone = "take the limit off the targets' control groups"
    controller: ClassVar[str]
    group: dict[str, Any]
    _unit = ""

    @abstractmethod
    def limits(self, victim: Victim) -> dict[str, tuple[str, str]]:
        """The new and the current value of each cgroup file. With cgroup v1, ``group`` does not exist yet."""

    def setting(self, victim: Victim, name: str) -> str:
        return str(victim.host.call("read_setting", path=self.group["path"], name=name))

    def undo(self, victim: Victim) -> list[Step]:
        # Only with cgroup v2 does a unit have a group of its own.
        self._unit = victim.service.get("unit", "") if victim.service and victim.cgroup else ""
        own = {"own": victim.cgroup} | ({"unit": self._unit} if self._unit else {})
        self.group = victim.host.call(
            "group_for", process=victim.process, controller=self.controller, tag=victim.tag, **own
        )
        before = {name: old for name, (_, old) in self.limits(victim).items()}
        if self._unit:
            created = victim.host.call("new_drop_ins", unit=self._unit, files=list(before))
            return [step("limit_unit", unit=self._unit, settings=before, remove=created)]
        return [step("release", **self.group, settings=before)]

    def inject(self, victim: Victim) -> None:
        wanted = {name: new for name, (new, _) in self.limits(victim).items()}
        if self._unit:
            victim.host.call("limit_unit", unit=self._unit, settings=wanted)
        else:
            victim.host.call("confine", process=victim.process, **self.group, settings=wanted)
