"""The capability of machines whose nodes are simulated, and so have no Linux agent."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Callable, Sequence
from typing import Any

from blackstart.change import Change
from blackstart.fault import Fault
from blackstart.machine import Machine
from chaos.faults.kind import Kind, Simulated
from chaos.machines.linux import Linux


class Simulator(Machine):
    """Base class of machines that imitate single-node faults in this process."""

    @classmethod
    @abstractmethod
    def simulates(cls, kind: type[Kind[Any]]) -> bool:
        """Whether the machine can imitate a fault."""

    @abstractmethod
    def simulate(self, fault: Kind[Any], node: str, peers: Sequence[str]) -> Simulated:
        """Inject a fault into one node, and observe its effect."""

    @abstractmethod
    def reversible(self, apply: Callable[[], Callable[[], object]], detail: str | None = None) -> Change:
        """Wrap ``apply``, which injects a fault and returns its undo function, as a change undone in this process."""


def refusal_by(simulator: type[Simulator], fault: Fault[Any, Any]) -> str | None:
    """Why a simulator cannot inject a fault with its options; None if it can."""
    if why := fault.refusal(simulated=True):
        return why
    if Linux in fault.requires and fault.missing(simulator):
        return f"{fault.name} needs a real kernel"
    return None
