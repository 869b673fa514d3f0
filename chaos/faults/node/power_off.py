"""Power-off: nodes end at once, their peers hear nothing, and unsynced writes are lost.

It is verified twice: now that the nodes are gone and silent, and by the machine's undo that the writes were lost.
"""

from __future__ import annotations

from typing import Literal

from pydantic import Field

from blackstart.capabilities import Disk, Network, Power
from blackstart.change import Change, Effect, Lease
from blackstart.errors import FaultRefused
from blackstart.fault import Spec
from blackstart.options import Strict
from chaos.faults.fields import Duration
from chaos.faults.node.outage import Outage

OR_KEEP = "Or say 'with: {unsynced: keep}': the node is then silenced and killed, and its disk is left alone."


class PowerOffOptions(Strict):
    """Options of the ``power-off`` fault: whether unsynced writes are lost, and the time between boots."""

    unsynced: Literal["lose", "keep"] = Field(
        default="lose",
        description="lose: what was not fsynced is gone, as with real power; keep: the machine only stops",
    )
    boot_stagger: Duration = Field(default=0.0, description="time between one node's boot and the next")


class PowerOff(Outage[PowerOffOptions, Power]):
    """All targets lose power at once, and with it their unsynced writes. They boot ``for`` later."""

    name = "power-off"
    takes = PowerOffOptions
    verb = "lost power"
    undone = "reconnect the nodes to the network, and boot them again"
    requires = (Power,)
    overrides = True

    def check(self, machine: Power, spec: Spec) -> None:
        if self.options.boot_stagger and not machine.staggers:
            raise FaultRefused("each of these nodes starts by itself", hint="Leave 'boot-stagger' out.")
        self._check_disks(machine, spec)
        super().check(machine, spec)
        if isinstance(machine, Network):
            machine.check_cut(spec.targets)

    def _check_disks(self, machine: Power, spec: Spec) -> None:
        if self.options.unsynced == "lose" and machine.external and isinstance(machine, Disk):
            stateful = [node for node in spec.targets if machine.nodes[node].settings.get("data") != "none"]
            machine.require_own_disks(self.name, stateful, OR_KEEP)

    def prepare(self, machine: Power, spec: Spec, lease: Lease) -> Change:
        super().check(machine, spec)
        self._check_disks(machine, spec)
        zones = self.isolated_canaries = machine.isolated_canaries(spec.targets)
        lose, stagger_s = self.options.unsynced == "lose", self.options.boot_stagger
        change = machine.power_off(lease, spec.targets, lose_unsynced=lose, stagger_s=stagger_s)
        return change.then(Change(lambda: f"no path for the canaries of zone {', '.join(zones)}" if zones else None))

    def verify(self, machine: Power, spec: Spec, lease: Lease) -> Effect:
        gone = super().verify(machine, spec, lease)
        if gone.state != "confirmed" or not (results := machine.probe_powered_off(spec.targets)):
            return gone
        if wrong := [f"{name}: {result}" for name, result in results.items() if result != "silent"]:
            return Effect("mismatch", f"expected silence: {', '.join(wrong)}")
        them = "it" if len(spec.targets) == 1 else "them"
        canaries = f" and the canaries of zone {', '.join(self.isolated_canaries)}" if self.isolated_canaries else ""
        return Effect("confirmed", f"{gone.detail}; silence from {them}{canaries}")
