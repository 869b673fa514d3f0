"""Game days in the simulator: the phases of :mod:`chaos.engine.game` on virtual time.

Everything in the run directory but ``plan.json``'s date and the rendering follows from playbook, seed and code:
``events.jsonl``, the histories and ``nodes/simulation.jsonl`` are the same to the bit whenever and wherever it is
played.
"""

from __future__ import annotations

from dataclasses import replace

from chaos.engine.game import GameDay, Listener
from chaos.engine.stop import StopRequest
from chaos.engine.system import RunOptions
from chaos.planning.prepare import Prepared
from cluster.gameday.simulated.system import SimulatedSystem
from cluster.sim.collector import rare_collections
from reports.rundir import Verdict


class SimulatedDay(GameDay):
    """A simulated run. Prompts are skipped, because answers would break determinism."""

    explains = False

    def __init__(
        self,
        prepared: Prepared,
        options: RunOptions,
        stop: StopRequest,
        listener: Listener,
        kind: type[SimulatedSystem] = SimulatedSystem,
    ) -> None:
        system = kind(prepared, options, stop)
        super().__init__(prepared, replace(options, ask=None), stop, listener, system)
        self.sim = system.sim

    def play(self) -> Verdict:
        with rare_collections(), self.sim:
            return super().play()
