"""Crash: SIGKILL. Unlike at a power-off, the kernel keeps what it was given and closes the connections."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from chaos.faults.kind import Effect, FaultRefused, Kind, NoOptions, Simulated, Step, Victim

if TYPE_CHECKING:
    from cluster.sim.simulation import Simulation


class Crash(Kind[NoOptions]):
    """The targets' processes are killed, and ``for`` later started again."""

    name = "crash"
    verb = "crashed"
    undone = "start the nodes again"
    ends_process = True
    occupies = "process"

    def undo(self, victim: Victim) -> list[Step]:
        return []

    def inject(self, victim: Victim) -> None:
        victim.host.call("kill_family", process=victim.process)

    def verify(self, victim: Victim) -> Effect:
        there = victim.host.call("alive", process=victim.process)
        return Effect.of(not there, f"process {victim.process[0]} {'runs' if there else 'is gone'}")

    def simulate(self, sim: Simulation, node: str, peers: Sequence[str]) -> Simulated:
        def heal() -> None:
            if sim.nodes[node].state == "off":
                sim.restart(node)

        if not sim.network.is_attached(node):
            raise FaultRefused("it is off")
        sim.crash(node, lose_unsynced=False)
        return Simulated(Effect.of(not sim.network.is_attached(node), f"it is {sim.nodes[node].state}"), heal)
