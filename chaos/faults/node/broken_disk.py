"""Faults after which a real file system must be remounted, which requires stopping the node."""

from __future__ import annotations

from abc import abstractmethod
from typing import ClassVar

from blackstart.change import ENDED, Effect, Step, step
from blackstart.fault import OptionsT
from chaos.faults.kind import Kind
from chaos.machines.linux import Victim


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
