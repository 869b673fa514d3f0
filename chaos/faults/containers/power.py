"""Faults that end a container, and the restart policy that would undo them behind our back."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, Any

from chaos.faults.base import ALREADY_OFF, Effect, FaultUnavailable, Spec
from chaos.faults.containers.needs import containers, need_bridges, need_own_disks
from chaos.faults.node.power_off import DEATH_TIMEOUT_S, PowerOff
from chaos.faults.node.restart import Restart
from chaos.machines import nft

if TYPE_CHECKING:
    from chaos.nemesis.journal import JournalEntry
    from cluster.runtime.base import Cluster

OR_KEEP = "Or say 'with: {unsynced: keep}': the node is then silenced and killed, and its disk is left alone."


def are_off(cluster: Cluster, entry: JournalEntry, spec: Spec) -> Effect:
    """Confirmed where some target had a process, and none has now."""
    if not entry.undo["processes"]:
        return ALREADY_OFF
    if there := [name for name in spec.targets if cluster.process(name) is not None]:
        return Effect("mismatch", f"{', '.join(there)} runs, or runs again already")
    return Effect("confirmed", f"no process is left of {', '.join(spec.targets)}")


class ContainerPowerOff(PowerOff):
    """The addresses are silenced only until the engine has unplugged the containers. Nothing answers there from then
    on, and the engine may give them to a container that is no target."""

    ends_process = True
    needs_disk = False
    """Not always: see :meth:`_guard`."""

    def preflight(self, cluster: Cluster, spec: Spec) -> None:
        self._guard(cluster, spec)
        need_bridges(cluster, self.kind, spec.targets)
        super().preflight(cluster, spec)

    def _guard(self, cluster: Cluster, spec: Spec) -> None:
        if spec.options.get("unsynced", "lose") == "lose":
            it = containers(cluster)
            need_own_disks(
                it, self.kind, [n for n in spec.targets if it.members[n].settings.get("data") != "none"], OR_KEEP
            )

    def undo_record(self, cluster: Cluster, entry_id: str, spec: Spec) -> dict[str, Any]:
        if off := [name for name in spec.targets if cluster.process(name) is None]:
            raise FaultUnavailable(f"power-off: {', '.join(off)} is not running")
        self._guard(cluster, spec)
        addresses = [address for name in spec.targets for address in cluster.addresses_of(name)]
        return super().undo_record(cluster, entry_id, spec) | {"addresses": addresses, "canaries": {}}

    def inject(self, cluster: Cluster, entry: JournalEntry, spec: Spec) -> str:
        done = super().inject(cluster, entry, spec)
        cluster.wait_dead(spec.targets, timeout_s=DEATH_TIMEOUT_S)
        containers(cluster).wait_released(spec.targets)
        cluster.host.call("nft", text=nft.delete_table(entry.undo["table"]))
        return done

    def verify(self, cluster: Cluster, entry: JournalEntry, spec: Spec) -> Effect:
        return are_off(cluster, entry, spec)

    def renew(self, cluster: Cluster, entry: JournalEntry) -> None:
        return


class ContainerRestart(Restart):
    """``docker stop``, and later ``docker start``."""

    ends_process = True

    def inject(self, cluster: Cluster, entry: JournalEntry, spec: Spec) -> str:
        began = time.monotonic()
        cluster.stop(spec.targets)
        ends = {name: containers(cluster).inspect(name) for name in spec.targets}
        codes = ", ".join(f"{name} with exit code {it['State']['ExitCode']}" for name, it in ends.items() if it)
        return f"stopped within {time.monotonic() - began:.2f} s: {codes}"

    def verify(self, cluster: Cluster, entry: JournalEntry, spec: Spec) -> Effect:
        return are_off(cluster, entry, spec)


class RestartPolicy:
    """Keeps the engine from restarting the targets. No playbook names it: it goes with each fault that ends a process,
    as a journal entry of its own, so that whoever heals puts the policies back."""

    kind = "restart-policy"

    def preflight(self, cluster: Cluster, spec: Spec) -> None:
        for name in spec.targets:
            if (found := containers(cluster).inspect(name)) and found["HostConfig"]["AutoRemove"]:
                raise FaultUnavailable(f"the engine would remove {name} when it ends", hint="Start it without --rm.")

    def undo_record(self, cluster: Cluster, entry_id: str, spec: Spec) -> dict[str, Any]:
        policies = {name: containers(cluster).restart_policy(name) for name in spec.targets}
        return {"policies": {name: it for name, it in policies.items() if it.get("Name", "") not in ("", "no")}}

    def inject(self, cluster: Cluster, entry: JournalEntry, spec: Spec) -> str:
        for name in entry.undo["policies"]:
            containers(cluster).set_restart_policy(name, {"Name": "no"})
        return f"the restart policy of {', '.join(entry.undo['policies'])} is suspended"

    def verify(self, cluster: Cluster, entry: JournalEntry, spec: Spec) -> Effect:
        if still := self.undo_record(cluster, entry.id, spec)["policies"]:
            return Effect("mismatch", f"{', '.join(still)} still has a restart policy")
        return Effect("confirmed", "no restart policy is in force")

    def renew(self, cluster: Cluster, entry: JournalEntry) -> None:
        return

    def heal(self, cluster: Cluster, entry: JournalEntry) -> Effect | None:
        for name, policy in entry.undo["policies"].items():
            containers(cluster).set_restart_policy(name, policy)
        return None
