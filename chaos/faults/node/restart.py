"""The ``restart`` fault: shuts a target down gracefully, as for maintenance, and later starts it again."""

from __future__ import annotations

from blackstart.change import Change, Lease, step
from blackstart.fault import NoOptions, Spec
from blackstart.machine import Machine
from chaos.faults.node.outage import Outage


class Restart(Outage[NoOptions, Machine]):
    """The targets are shut down gracefully, and ``for`` later started again. Leaders transfer leadership first."""

    name = "restart"
    verb = "was restarted"
    overrides = True

    def prepare(self, machine: Machine, spec: Spec, lease: Lease) -> Change:
        self.check(machine, spec)
        return Change(lambda: machine.stop(spec.targets), [step("start", nodes=spec.targets)])
