"""The ``crash`` fault: kills a target's processes with SIGKILL, and later starts them again.

Unlike in a power-off, the kernel keeps unsynced writes and closes the connections.
"""

from __future__ import annotations

from blackstart.capabilities import Kill
from blackstart.change import Change, Lease, step
from blackstart.fault import NoOptions, Spec
from chaos.faults.node.outage import Outage


class Crash(Outage[NoOptions, Kill]):
    """The targets' processes are killed, and ``for`` later started again."""

    name = "crash"
    verb = "crashed"
    requires = (Kill,)

    def prepare(self, machine: Kill, spec: Spec, lease: Lease) -> Change:
        self.refuse_down(machine, spec)
        return Change(lambda: machine.kill(spec.targets), [step("revive", nodes=spec.targets)])
