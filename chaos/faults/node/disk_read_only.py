"""A disk that turns read-only under a running program: files that are open for writing fail, too."""

from __future__ import annotations

from blackstart.change import Step, step
from blackstart.fault import NoOptions
from chaos.faults.node.broken_disk import BrokenDisk
from chaos.machines.linux import Victim


class DiskReadOnly(BrokenDisk[NoOptions]):
    """The targets' file systems turn read-only, as after an error."""

    name = "disk-read-only"
    verb = "had its disk turn read-only"
    errors = ("EROFS",)

    def switch(self) -> str:
        return "read_only"

    def breakage(self, victim: Victim) -> Step:
        return step("abort_disk", process=victim.process, path=victim.data)
