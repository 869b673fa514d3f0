"""The ``disk-error`` fault: makes operations on a target's disk fail with an I/O error (EIO).

For ``writes`` the file system is shut down. For ``syncs`` the loop device below it shrinks to one block: the page cache
still accepts writes, and only writing them back fails.
"""

from __future__ import annotations

from typing import Any, Literal

from pydantic import Field

from blackstart.change import Step, step
from blackstart.errors import FaultRefused
from blackstart.options import Strict
from chaos.faults.node.broken_disk import BrokenDisk
from chaos.machines.linux import Victim


class DiskErrorOptions(Strict):
    """Options of the ``disk-error`` fault: which disk operations fail."""

    fails: Literal["writes", "syncs", "reads"] = Field(
        default="writes", description="operations that fail with EIO; reads only in the simulator"
    )


class DiskError(BrokenDisk[DiskErrorOptions]):
    """The targets' disks fail; ``for`` later they work again."""

    name = "disk-error"
    takes = DiskErrorOptions
    verb = "had its disk fail"
    errors = ("EIO", "EROFS")  # ext4 turns read-only once its journal cannot be written

    def refusal(self, *, simulated: bool) -> str | None:
        return "only simulated disks can fail reads alone" if self.options.fails == "reads" and not simulated else None

    def switch(self) -> str:
        return f"fail_{self.options.fails}"

    def loop(self, victim: Victim) -> dict[str, Any]:
        disk = victim.host.call("own_disk", process=victim.process, path=victim.data)
        if not disk["device"].startswith("/dev/loop") or disk["partition"]:
            raise FaultRefused(
                f"only a loop device can fail syncs alone, not {disk['device']}", hint="Let writes fail."
            )
        return {"device": disk["device"], **victim.host.call("loop_status", device=disk["device"])}

    def undo(self, victim: Victim) -> list[Step]:
        device = [step("limit_loop", **self.loop(victim))] if self.options.fails == "syncs" else []
        return [*super().undo(victim), *device]

    def breakage(self, victim: Victim) -> Step:
        if self.options.fails == "syncs":
            return step("limit_loop", **self.loop(victim) | {"limit": 4096})
        return step("shut_disk", process=victim.process, path=victim.data)
