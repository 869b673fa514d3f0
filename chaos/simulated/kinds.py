"""The faults of :mod:`chaos.faults.registry` on simulated nodes."""

from __future__ import annotations

from contextlib import ExitStack

from chaos.faults.base import Spec
from chaos.faults.kind import Effect, FaultRefused
from chaos.faults.registry import kinds
from chaos.simulated.faults import Injected, standing
from cluster.sim.simulation import Simulation


def simulate(sim: Simulation, name: str, spec: Spec) -> Injected:
    """Bring the fault in on all targets, or on none."""
    effects = {}
    with ExitStack() as healing:
        for node in spec.targets:
            peers = [one for left, right in sorted(spec.pairs) if left == node for one in standing(right)]
            try:
                effects[node], heal = kinds()[name](spec.options).simulate(sim, node, peers)
            except FaultRefused as error:
                raise FaultRefused(f"{node} cannot have {name}: {error.message}", hint=error.hint) from None
            healing.callback(heal)
        return Injected(f"{name} on {', '.join(spec.targets)}", lambda: Effect.worst(effects), healing.pop_all().close)
