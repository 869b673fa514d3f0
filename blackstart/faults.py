"""For plug-ins with single-node faults (``Kind``). Only Blackstart's own processes can import this module."""

from blackstart.change import Effect, Step, step
from blackstart.errors import FaultRefused
from blackstart.options import Strict as Options
from chaos.faults.fields import Duration
from chaos.faults.kind import Kind, Simulated
from chaos.faults.network.rules import Filter
from chaos.machines.linux import Victim
from chaos.machines.mechanism import Mechanism

__all__ = [
    "Duration",
    "Effect",
    "FaultRefused",
    "Filter",
    "Kind",
    "Mechanism",
    "Options",
    "Simulated",
    "Step",
    "Victim",
    "step",
]
