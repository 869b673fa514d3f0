"""What a fault plug-in is written against. Only Blackstart's own processes, which load plug-ins, can import it."""

from blackstart.options import Strict as Options
from chaos.faults.fields import Duration
from chaos.faults.kind import Effect, FaultRefused, Kind, Mechanism, Simulated, Step, Victim, step
from chaos.faults.network.rules import Filter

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
