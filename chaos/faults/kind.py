"""The base class for faults that affect each target separately, through operations of the Linux agent.

:func:`chaos.faults.per_node.per_node` turns such a class into a :class:`blackstart.fault.Fault`.
"""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Callable, Sequence
from typing import Any, ClassVar, NamedTuple

from blackstart.change import Effect, Step
from blackstart.fault import FaultDescription, OptionsT
from chaos.machines.agent.host import Host
from chaos.machines.linux import Victim
from chaos.machines.mechanism import Mechanism


class Simulated(NamedTuple):
    """An active fault of one simulated node: its observed effect, and the function that reverts it."""

    effect: Effect
    heal: Callable[[], None]


class Kind(FaultDescription[OptionsT]):
    """Base class of single-node faults, with one instance per target. Planning calls only :meth:`undo`."""

    needs: ClassVar[tuple[Mechanism, ...]] = ()

    @classmethod
    def missing_on(cls, host: Host) -> str | None:
        """What the host lacks for this fault, found by trying its mechanisms."""
        return next(filter(None, (mechanism.missing_on(host) for mechanism in cls.needs)), None)

    @abstractmethod
    def undo(self, victim: Victim) -> list[Step]:
        """Idempotent operations of the agent that revert the fault, even after a partial injection.

        Changes nothing. Raises :class:`~blackstart.errors.FaultRefused` if this target cannot have the fault.
        """

    @abstractmethod
    def inject(self, victim: Victim) -> None: ...

    @abstractmethod
    def verify(self, victim: Victim) -> Effect:
        """Check from the target's side that the injected fault has taken effect."""

    def baseline(self, victim: Victim) -> None:
        """Record a target's pre-fault state for :meth:`verify`. Called for all targets before any injection."""

    def renewal(self, victim: Victim) -> list[Step]:
        """Operations that restart the fault's own timeout, if it has one. Each is also given ``lease_s``."""
        return []

    def peers(self) -> Sequence[str] | None:
        """Selectors for the other end of the affected links; None for all nodes."""
        return None

    def simulate(self, sim: Any, node: str, peers: Sequence[str]) -> Simulated:
        """Inject the fault into a node of the simulation ``sim``. Not needed for one that the simulator knows."""
        raise NotImplementedError
