"""The base class of faults that take their target nodes down and keep them so, such as a crash or a power-off."""

from __future__ import annotations

from collections.abc import Sequence

from blackstart.change import Effect, Lease
from blackstart.errors import FaultRefused
from blackstart.fault import Fault, MachineT, OptionsT, Spec
from blackstart.machine import Machine

DEATH_TIMEOUT_S = 10.0


class Outage(Fault[OptionsT, MachineT]):
    """Base class of faults that keep their targets down; verifies that no target runs."""

    undone = "start the nodes again"
    ends_process = True
    occupies = "process"

    def check(self, machine: MachineT, spec: Spec) -> None:
        if machine.external:  # the undo would start a node that its owner has stopped
            self.refuse_down(machine, spec)

    def refuse_down(self, machine: Machine, spec: Spec) -> None:
        if down := [node for node in spec.targets if machine.process(node) is None]:
            raise FaultRefused(f"{down[0]} cannot have {self.name}: it is off")

    def verify(self, machine: MachineT, spec: Spec, lease: Lease) -> Effect:
        if running := machine.running(spec.targets, DEATH_TIMEOUT_S):
            return Effect("mismatch", f"{', '.join(running)} still runs, or runs again")
        count = len(spec.targets)
        return Effect("confirmed", "its process is gone" if count == 1 else f"all {count} processes are gone")

    def verify_end(self, machine: MachineT, spec: Spec, lease: Lease, restarted: Sequence[str]) -> Effect | None:
        return Effect("mismatch", f"{', '.join(restarted)} restarted in the middle of the fault") if restarted else None
