"""Memory pressure: a limit just above the target's usage. At the limit it loses its cache, then is OOM-killed."""

from __future__ import annotations

from pydantic import Field

from blackstart.change import Effect
from blackstart.errors import FaultRefused
from blackstart.options import Strict
from chaos.faults.node.limited import Limited
from chaos.machines.linux import Victim


class MemoryPressureOptions(Strict):
    """Options of the ``memory-pressure`` fault: how much memory a target can still allocate."""

    left_mib: int = Field(default=16, ge=4, le=1024, description="MiB that each target can still allocate")


class MemoryPressure(Limited[MemoryPressureOptions]):
    """The targets run out of memory. One that the kernel kills for it is started again at the end."""

    name = "memory-pressure"
    takes = MemoryPressureOptions
    verb = "was short of memory"
    controller = "memory"
    ends_process = True

    def limits(self, victim: Victim) -> dict[str, tuple[str, str]]:
        left = self.options.left_mib << 20
        if self.group["v1"]:  # current usage stays charged to its previous cgroup
            return {"memory.limit_in_bytes": (str(left), "-1"), "memory.swappiness": ("0", "0")}
        if not (used := self.setting(victim, "memory.current")):
            raise FaultRefused("its memory is not accounted for", hint="Give its unit MemoryAccounting=yes.")
        before, limit = self.setting(victim, "memory.max"), int(used) + left
        limits = {"memory.max": (str(limit if before == "max" else min(limit, int(before))), before)}
        if swap := self.setting(victim, "memory.swap.max"):  # or it would swap and never run out
            limits["memory.swap.max"] = ("0", swap)
        return limits

    def verify(self, victim: Victim) -> Effect:
        mib = self.options.left_mib + 8
        refusals = victim.host.call("apart", call="try_memory", process=victim.process, size=mib << 20)
        return Effect.of(refusals > 0, f"taking {mib} MiB beside it ran into the limit {refusals} times")

    def refusal(self, *, simulated: bool) -> str | None:
        return "its nodes share one heap; 'crash' is what running out of memory ends in" if simulated else None
