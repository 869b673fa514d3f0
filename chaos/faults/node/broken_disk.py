"""Faults after which a real file system must be remounted, which requires stopping the node."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Sequence
from typing import TYPE_CHECKING, ClassVar

from blackstart.change import ENDED, Effect, Step, step
from blackstart.errors import FaultRefused
from blackstart.fault import OptionsT
from chaos.faults.kind import Kind, Simulated
from chaos.machines.linux import Victim
from cluster.world import DiskFailed

if TYPE_CHECKING:
    from cluster.sim.simulation import Simulation


class BrokenDisk(Kind[OptionsT]):
    """Base class of faults that make disk operations fail. Subclasses implement :meth:`breakage` and :meth:`switch`."""

    undone = "let the disks work as before; real nodes are killed and started, to mount them again"
    needs_disk = True
    ends_process = True
    occupies = "process"
    errors: ClassVar[tuple[str, ...]]
    """The errors expected from a write and sync."""
    _error: str | None = None
    """The error observed right after the injection."""

    @abstractmethod
    def breakage(self, victim: Victim) -> Step:
        """The operation that breaks the disk."""

    @abstractmethod
    def switch(self) -> str:
        """The name of the attribute that turns this failure on in a simulated disk."""

    def undo(self, victim: Victim) -> list[Step]:
        return [step("kill_family", process=victim.process)]

    def inject(self, victim: Victim) -> None:
        call, args = self.breakage(victim)
        self._error = victim.host.call(
            "break_and_try_disk", process=victim.process, path=victim.data, call=call, args=args
        )

    def verify(self, victim: Victim) -> Effect:
        error = victim.host.call("try_disk", process=victim.process, path=victim.data)
        if error == "ended":
            if self._error is None:
                return ENDED
            error = self._error
        return Effect.of(error in self.errors, f"writing and syncing a file ends with {error or 'no error'}")

    def simulate(self, sim: Simulation, node: str, peers: Sequence[str]) -> Simulated:
        disk = sim.nodes[node].disk.memory
        if getattr(disk, self.switch()):
            raise FaultRefused("its disk fails already in that way", hint="End that fault first.")
        setattr(disk, self.switch(), True)
        try:
            disk.log.prove()
            effect = Effect("mismatch", "it wrote and synced a file")
        except DiskFailed:
            effect = Effect("confirmed", "a file could not be written and synced")
        return Simulated(effect, lambda: setattr(disk, self.switch(), False))
