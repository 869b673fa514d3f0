"""A fault on hosts has its undo in two places before it is in: in the journal, and with the reaper on each host."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any, ClassVar, cast

from chaos.errors import PlatformError
from chaos.faults.kind import Effect, Kind, Step, Victim, step
from chaos.faults.network.links import LinkFault
from chaos.faults.stepwise import Stepwise, carry_out, cut_short, for_each, holders

if TYPE_CHECKING:
    from chaos.faults.base import Spec
    from chaos.machines.ssh.machine import Hosts
    from chaos.nemesis.journal import JournalEntry
    from cluster.runtime.base import Cluster

LIFTED = "{} lifted the fault early: the connection was lost, or silent for longer than the lease"


def hosts(cluster: Cluster) -> Hosts:
    return cast("Hosts", cluster)


class Armed(Stepwise):
    """See the module's text."""

    form: ClassVar[type[Kind[Any]] | None] = None
    """In the place of the kind of that name."""

    @property
    def definition(self) -> type[Kind[Any]]:
        return self.form or super().definition

    @property
    def goes_with_process(self) -> bool:
        # A host's network is still the same when its service has restarted.
        return super().goes_with_process and not issubclass(self.definition, LinkFault)

    def locate(self, cluster: Cluster, victim: Victim) -> Victim:
        # This very session: over a later one, the rest of an injection would come in unarmed.
        session, service = hosts(cluster).machines[victim.name].session(), hosts(cluster).service(victim.name)
        # sshd answers where the service does not, and a firewall lets its port through.
        others = [(address, port or session.port) for address, port in victim.others]
        if not others and victim.peers is None:
            others.append((session.controller, 0))
        return replace(
            victim,
            host=session,
            network=None,
            cgroup=session.call("service_cgroup", service=service),
            others=others,
            spared=(session.controller, session.port),
            service=service,
        )

    def revival(self, cluster: Cluster, victim: Victim) -> list[Step]:
        """The last steps of the undo. The host has to start the service by itself."""
        if not self.ends_process:
            return []
        disk = hosts(cluster).disk(victim.name) if self.needs_disk else None
        return [step("revive", service=victim.service, disk=disk)]

    def undo_record(self, cluster: Cluster, entry_id: str, spec: Spec) -> dict[str, Any]:
        record = super().undo_record(cluster, entry_id, spec)
        for name, (_, victim) in self._aimed.items():
            record["victims"][name] |= {"tag": victim.tag, "revival": self.revival(cluster, victim)}
        return record

    def inject(self, cluster: Cluster, entry: JournalEntry, spec: Spec) -> str:
        def arm(name: str) -> None:
            it = entry.undo["victims"][name]
            undo = [*it["undo"], *it["revival"]]
            self._aimed[name][1].host.call("arm", tag=it["tag"], undo=undo, lease_s=entry.lease_s)

        for_each(self._aimed, arm)
        return super().inject(cluster, entry, spec)

    def _extend(self, cluster: Cluster, entry: JournalEntry, name: str) -> bool:
        """Whether the host still holds the fault."""
        held = cluster.host_of(name).call("extend", tag=entry.undo["victims"][name]["tag"], lease_s=entry.lease_s)
        return bool(held)

    def renew(self, cluster: Cluster, entry: JournalEntry) -> None:
        def renew(name: str) -> None:
            if not self._extend(cluster, entry, name):
                raise PlatformError(LIFTED.format(name))
            carry_out(cluster.host_of(name), entry.undo["victims"][name]["renewal"], lease_s=entry.lease_s)

        for_each(entry.undo["victims"], renew)

    def heal(self, cluster: Cluster, entry: JournalEntry) -> Effect | None:
        kept_off = holders(cluster, "process", but=entry.id)
        of_process = not entry.undo["boots"] and self.goes_with_process

        def heal(name: str) -> Effect | None:
            it, host = entry.undo["victims"][name], cluster.host_of(name)
            held = self._extend(cluster, entry, name)
            escaped = of_process and not host.call("alive", process=it["process"])
            results = host.call("lift", undo=[*it["undo"], *([] if name in kept_off else it["revival"])])
            host.call("disarm", tag=it["tag"])
            if not held:
                return Effect("not-confirmed", LIFTED.format("its host"))
            return cut_short(["it"]) if escaped else self.aftermath(results)

        effects = {name: it for name, it in for_each(entry.undo["victims"], heal).items() if it is not None}
        return Effect.worst(effects) if effects else None

    def aftermath(self, results: list[Any]) -> Effect | None:
        """What the results of a victim's undo show."""
        return None
