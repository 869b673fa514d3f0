"""Access to a simulated node's process, for faults."""

from __future__ import annotations

from typing import TYPE_CHECKING

from blackstart.errors import FaultRefused
from cluster.sim.loop import Life
from cluster.sim.objects import ROLE

if TYPE_CHECKING:
    from cluster.sim.simulation import Simulation


def life_of(sim: Simulation, node: str) -> Life:
    """The node's current incarnation. Raises :class:`FaultRefused` unless it is running."""
    it = sim.nodes[node]
    if node == ROLE:
        raise FaultRefused("the simulated object store is no process")
    if it.life is None or it.state != "running":
        raise FaultRefused(f"it is {it.state}")
    return it.life
