"""Exports for plug-ins that define single-node faults (``Kind``); importable only in Blackstart's own processes."""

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
