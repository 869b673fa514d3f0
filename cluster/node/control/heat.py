"""The request load on each partition, as reported by the nodes that serve it."""

from __future__ import annotations

from collections.abc import Mapping

from cluster.core.capacity.heat import Heat, total
from cluster.node import calls
from cluster.node.rpc import Responder, Rpc
from cluster.world import World

FRESH_S = 2.5
"""A node that has said nothing for so long serves nothing."""


class HeatMap:
    """The load that each node last reported for its replicas. Replicas that it did not mention are idle."""

    def __init__(self, world: World, rpc: Rpc) -> None:
        self._world = world
        self._said: dict[str, tuple[float, Mapping[str, Heat]]] = {}
        rpc.register(calls.HEAT, self._on_heat, dict[str, Heat])

    def of(self, group: str) -> Heat:
        """Return a partition's request load, summed over its replicas."""
        return total(groups[group] for groups in self._fresh() if group in groups)

    def warm(self) -> dict[str, Heat]:
        """Return the load of every partition that is receiving requests."""
        return {group: self.of(group) for group in dict.fromkeys(name for groups in self._fresh() for name in groups)}

    def _fresh(self) -> list[Mapping[str, Heat]]:
        now = self._world.now()
        return [groups for at, groups in self._said.values() if now - at <= FRESH_S]

    def _on_heat(self, sender: str, groups: dict[str, Heat], responder: Responder) -> None:
        self._said[sender] = self._world.now(), groups
