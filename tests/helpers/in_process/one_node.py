"""An external system of one running node on loopback, with the product's own monitor of its health."""

from __future__ import annotations

from typing import Any
from unittest.mock import Mock

from blackstart.machine import Machine, MachineNode
from chaos.playbook.questions import Question
from chaos.systems.file import TargetRole
from chaos.systems.health import TargetHealth


class OneNode:
    """``health`` and ``leader`` are probes as in a target file. A test may replace the methods of ``machine``."""

    def __init__(self, health: Any = None, leader: Any = None, system: Any = None) -> None:
        self.machine = Mock(Machine)
        self.machine.nodes = {"web": MachineNode(name="web", role="web", az="a", settings={"health": health})}
        self.machine.address.return_value = "node.invalid"
        self.machine.process.return_value = 1
        self.machine.health_check.return_value = None
        role = TargetRole.model_construct(leader=leader and Question.model_validate(leader))
        self._health = TargetHealth(self.machine, {"web": role}, Mock(), system)

    def poll(self) -> None:
        self._health.poll("web")

    @property
    def trouble(self) -> str:
        return self._health.trouble["web"]

    @property
    def leads(self) -> bool:
        return not any("has no leader" in reason for reason in self._health.missing())
