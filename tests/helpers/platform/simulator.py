"""Faults on the nodes of a simulation."""

from blackstart.nodes import NodeRef
from cluster.gameday.machines.simulated import SimulatedMachine
from tests.helpers.platform.machines import inject


def simulated(sim):
    return SimulatedMachine(sim, [NodeRef(name, "storage", name, "") for name in sim.nodes], {})


def simulate(sim, kind, spec):
    return inject(simulated(sim), kind, spec)
