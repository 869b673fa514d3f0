"""The slow-disk fault. On real nodes it throttles only the target's cgroup, to one write per ``lag`` seconds."""

from __future__ import annotations

from pydantic import Field

from blackstart.change import Effect
from blackstart.errors import FaultRefused
from blackstart.fault import Harm
from blackstart.options import Strict
from chaos.faults.fields import Duration
from chaos.faults.node.limited import Limited
from chaos.machines.linux import Victim

PROBE_S = 0.8


class SlowDiskOptions(Strict):
    """The added sync latency."""

    lag: Duration = Field(default=0.05, gt=0, le=60, description="how much longer each sync takes")


class SlowDisk(Limited[SlowDiskOptions]):
    """The targets' disks take longer to sync."""

    name = "slow-disk"
    takes = SlowDiskOptions
    verb = "had its disk slowed down"
    undone = "let the disks work as before"
    controller = "io"
    needs_disk = True

    def harm(self) -> Harm:
        return "none"

    def refusal(self, *, simulated: bool) -> str | None:
        return None if simulated or 0.001 <= self.options.lag <= 0.5 else "a real disk can lag by 1ms to 500ms"

    def limits(self, victim: Victim) -> dict[str, tuple[str, str]]:
        disk = victim.host.call("own_disk", process=victim.process, path=victim.data)
        if disk["partition"]:
            raise FaultRefused(f"the kernel throttles whole devices, and {disk['device']} is a partition")
        device, writes = disk["number"], int(1 / self.options.lag)
        if self.group["v1"]:
            return {"blkio.throttle.write_iops_device": (f"{device} {writes}", f"{device} 0")}
        before = [line for line in self.setting(victim, "io.max").splitlines() if line.startswith(f"{device} ")]
        return {"io.max": (f"{device} wiops={writes}", before[0] if before else f"{device} wiops=max")}

    def verify(self, victim: Victim) -> Effect:
        # The throttle lets a burst through, so it takes several syncs to see it, and their mean is a little short.
        times = max(4, round(PROBE_S / self.options.lag))
        took_s = victim.host.call("apart", call="try_syncs", process=victim.process, path=victim.data, times=times)
        return Effect.of(took_s >= 0.6 * self.options.lag, f"a sync takes {took_s * 1000:.0f} ms")
