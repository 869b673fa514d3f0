"""CPU pressure, implemented as a quota so that the rest of the host is unaffected."""

from __future__ import annotations

from pydantic import Field

from blackstart.change import Effect
from blackstart.options import Strict
from chaos.faults.node.limited import Limited
from chaos.machines.linux import Victim

PERIOD_US = 100_000
PROBE_S = 0.6


class CpuPressureOptions(Strict):
    """The CPU quota."""

    left_percent: int = Field(default=10, ge=2, le=80, description="of one core, for each target")


class CpuPressure(Limited[CpuPressureOptions]):
    """The targets get little processor time."""

    name = "cpu-pressure"
    takes = CpuPressureOptions
    verb = "was short of processor time"
    controller = "cpu"

    def limits(self, victim: Victim) -> dict[str, tuple[str, str]]:
        quota = PERIOD_US * self.options.left_percent // 100
        if self.group["v1"]:
            return {"cpu.cfs_quota_us": (str(quota), "-1")}
        return {"cpu.max": (f"{quota} {PERIOD_US}", self.setting(victim, "cpu.max") or "max")}

    def verify(self, victim: Victim) -> Effect:
        got = victim.host.call("apart", call="try_cpu", process=victim.process, seconds=PROBE_S)
        told = f"a busy loop beside it got {got['share']:.0%} of a core, throttled {got['throttled']} times"
        # The probe may meet one period more than it lasts, and the kernel charges by the tick.
        if got["share"] > self.options.left_percent / 100 * 1.2 + 0.03:
            return Effect("mismatch", told)
        return Effect("confirmed" if got["throttled"] else "not-confirmed", told)
