"""The end of a service on a host. The host itself stays on, or nobody could bring the service back."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any

from chaos.faults.hosts.armed import Armed, hosts
from chaos.faults.kind import Effect, FaultRefused, Step, Victim, step
from chaos.faults.network.rules import Filter
from chaos.faults.node.crash import Crash
from chaos.faults.node.power_off import MARK
from chaos.playbook.actions import PowerOffOptions
from cluster.runtime.hostops import EXT4_GOING_FLAGS_NOLOGFLUSH

if TYPE_CHECKING:
    from chaos.faults.base import Spec
    from cluster.runtime.base import Cluster


class HostStop(Crash):
    def inject(self, victim: Victim) -> None:
        victim.host.call("stop_service", service=victim.service)

    def verify(self, victim: Victim) -> Effect:
        found = victim.host.call("service_process", service=victim.service)
        if found is None and victim.host.call("alive", process=victim.process):  # its pidfile is missing or unreadable
            found = victim.process
        return Effect.of(found is None, "its service has no process" if found is None else f"process {found[0]} runs")


class HostKill(HostStop):
    def inject(self, victim: Victim) -> None:
        victim.host.call("kill_family", process=victim.process)
        super().inject(victim)  # or systemd would start it at once


class HostRestart(Armed):
    form = HostStop


class HostCrash(Armed):
    form = HostKill


class DarkHost(Filter[PowerOffOptions]):
    """The host falls silent; the service stands still, loses what it had not synced, and dies."""

    takes = PowerOffOptions
    ends_process = True
    occupies = "process"

    def loses(self, victim: Victim) -> bool:
        return self.options.unsynced == "lose" and bool(victim.data)

    def rules(self) -> Mapping[str, Sequence[str]]:
        return {hook: ["counter name hit drop"] for hook in ("input", "output")}

    def undo(self, victim: Victim) -> list[Step]:
        if self.options.boot_stagger:
            raise FaultRefused("each host starts its service by itself", hint="Leave 'boot-stagger' out.")
        return [step("kill_family", process=victim.process), *super().undo(victim)]

    def inject(self, victim: Victim) -> None:
        super().inject(victim)
        if self.loses(victim):
            victim.host.call("signal_family", process=victim.process, name="SIGSTOP")
            victim.host.call("is_stopped", process=victim.process)
            victim.host.call("leave_mark", path=mark_of(victim))
            victim.host.call("shut_disk", process=victim.process, path=victim.data, flag=EXT4_GOING_FLAGS_NOLOGFLUSH)
        HostKill({}).inject(victim)

    def verify(self, victim: Victim) -> Effect:
        dead = HostKill({}).verify(victim)
        return self.stopped(victim, "silent") if dead.state == "confirmed" and self.witness else dead


def mark_of(victim: Victim) -> str:
    return f"{victim.data}/{MARK}-{victim.tag}"


class HostPowerOff(Armed):
    form = DarkHost

    def preflight(self, cluster: Cluster, spec: Spec) -> None:
        for name in spec.targets if spec.options.get("unsynced", "lose") == "lose" else ():
            if hosts(cluster).members[name].settings.get("data") != "none" and (
                why := hosts(cluster).shared_disk(name)
            ):
                hint = "Mount an ext4 file system of its own at its 'data', or say: with: {unsynced: keep}"
                raise FaultRefused(f"{name} cannot lose what it has not synced: {why}", hint=hint)
        super().preflight(cluster, spec)

    def revival(self, cluster: Cluster, victim: Victim) -> list[Step]:
        kind = self._aimed[victim.name][0]
        if not (isinstance(kind, DarkHost) and kind.loses(victim)):
            return super().revival(cluster, victim)
        disk = hosts(cluster).disk(victim.name)
        return [step("revive", service=victim.service, disk=disk), step("take_file", path=mark_of(victim))]

    def aftermath(self, results: list[Any]) -> Effect | None:
        if (survived := results[-1]) is None:
            return None
        return Effect.of(not survived, f"what was not synced {'survived' if survived else 'is gone'}")
