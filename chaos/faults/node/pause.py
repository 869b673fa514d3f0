"""Pause. The kernel goes on: it accepts connections and acknowledges data for a program that does nothing."""

from __future__ import annotations

from blackstart.change import Effect, Step, step
from blackstart.fault import NoOptions
from chaos.faults.kind import Kind
from chaos.machines.linux import Victim


class Pause(Kind[NoOptions]):
    """The targets stand still, as in a long garbage collection, and then go on where they were."""

    name = "pause"
    verb = "was frozen"
    undone = "let the processes go on"
    occupies = "process"

    def undo(self, victim: Victim) -> list[Step]:
        if victim.cgroup is None:
            return [step("signal_family", process=victim.process, name="SIGCONT")]
        return [step("thaw", cgroups=[victim.cgroup])]

    def inject(self, victim: Victim) -> None:
        if victim.cgroup is None:
            victim.host.call("signal_family", process=victim.process, name="SIGSTOP")
        else:
            victim.host.call("freeze", cgroups=[victim.cgroup])

    def verify(self, victim: Victim) -> Effect:
        if victim.cgroup is None:
            still = victim.host.call("is_stopped", process=victim.process)
        else:
            still = victim.host.call("is_frozen", cgroup=victim.cgroup)
        return Effect.of(still, "all its processes stand still" if still else "it runs")
