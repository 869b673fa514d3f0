"""A disk that turns read-only under a running program: files that are open for writing fail, too."""

from __future__ import annotations

from blackstart.change import Step, step
from blackstart.fault import NoOptions
from chaos.faults.node.broken_disk import BrokenDisk
from chaos.machines.agent.host import Host, HostError
from chaos.machines.linux import Victim


class DiskReadOnly(BrokenDisk[NoOptions]):
    """The targets' file systems turn read-only, as after an error."""

    name = "disk-read-only"
    verb = "had its disk turn read-only"
    errors = ("EROFS",)

    @classmethod
    def missing_on(cls, host: Host) -> str | None:
        try:
            error = host.call("try_abort")
        except HostError as failure:
            return f"not every kernel can turn ext4 read-only, and the trial on a loop device failed: {failure}"
        if error in cls.errors:
            return None
        return f"this kernel's ext4 fails with {error or 'no error'} instead of turning read-only; use disk-error"

    def switch(self) -> str:
        return "read_only"

    def breakage(self, victim: Victim) -> Step:
        return step("abort_disk", process=victim.process, path=victim.data)
