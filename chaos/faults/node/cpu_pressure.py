"""CPU pressure, implemented as a quota so that the rest of the host is unaffected."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from pydantic import Field

from blackstart.change import ENDED, Effect
from blackstart.options import Strict
from chaos.faults.kind import Simulated
from chaos.faults.node.limited import Limited
from chaos.faults.node.simulated_process import life_of
from chaos.machines.linux import Victim

if TYPE_CHECKING:
    from cluster.sim.loop import SimHandle
    from cluster.sim.simulation import Simulation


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

    def simulate(self, sim: Simulation, node: str, peers: Sequence[str]) -> Simulated:
        """Throttle a simulated node: run it for its share of each period, and pause it for the rest. Simulated code
        takes no time, so this gives the delays of throttling, but no limit on throughput."""
        life, loop, left = life_of(sim, node), sim.loop, self.options.left_percent
        percent_s = PERIOD_US / 1e6 / 100
        timers: list[SimHandle] = []
        punctual: list[bool] = []

        def go_on() -> None:
            if sim.nodes[node].state == "running":
                loop.resume(life)

        def period() -> None:
            go_on()
            timers[:] = [
                loop.call_later(left * percent_s, life.pause, context=loop.harness),
                loop.call_later(100 * percent_s, period, context=loop.harness),
            ]

        def heal() -> None:
            for timer in timers:
                timer.cancel()
            go_on()

        period()
        for due in (sim.now + (percent + 0.5) * percent_s for percent in range(100)):
            loop.call_at(due, lambda due: punctual.append(sim.now == due), due, context=life.context)
        sim.run_for(100 * percent_s)
        effect = Effect.of(sum(punctual) <= left, f"it ran for {sum(punctual)}% of a period")
        return Simulated(ENDED if life.over else effect, heal)
