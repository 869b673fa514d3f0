"""Tells a game day's method where the nodes are that an orchestrator moves."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass

from blackstart.nodes import NodeRef
from chaos.machines.orchestrated import Orchestrated


@dataclass(frozen=True)
class MovingNodes:
    """The nodes of a plan as they are placed now: a :class:`chaos.engine.system.Placement`."""

    machine: Orchestrated
    planned: Sequence[NodeRef]
    over_budget: Callable[[Collection[str]], str]

    def nodes(self) -> list[NodeRef]:
        locations = self.machine.locate()
        return [node._replace(az=locations[node.name].az, rack=locations[node.name].rack) for node in self.planned]
