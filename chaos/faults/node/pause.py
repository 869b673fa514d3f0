"""The ``pause`` fault: freezes a target's processes, and later lets them continue.

The kernel goes on: it accepts connections and acknowledges data for a program that does nothing.
"""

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
        if _uses_signals(victim):
            return [step("signal_family", process=victim.process, name="SIGCONT")]
        return [step("thaw", cgroups=[victim.cgroup])]

    def inject(self, victim: Victim) -> None:
        if _uses_signals(victim):
            victim.host.call("signal_family", process=victim.process, name="SIGSTOP")
        else:
            victim.host.call("freeze", cgroups=[victim.cgroup])

    def verify(self, victim: Victim) -> Effect:
        if _uses_signals(victim):
            still = victim.host.call("is_stopped", process=victim.process)
        else:
            still = victim.host.call("is_frozen", cgroup=victim.cgroup)
        return Effect.of(still, "all its processes stand still" if still else "it runs")


def _uses_signals(victim: Victim) -> bool:
    """A process in a frozen control group of version 1 cannot even be killed, so nobody could restart it."""
    return victim.cgroup is None or victim.may_be_repaired
