"""The faults of :mod:`chaos.faults.registry` on real nodes: the journal holds the steps that undo each, victim by victim."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import replace
from itertools import islice
from typing import TYPE_CHECKING, Any, TypeVar

from chaos.errors import PlatformError
from chaos.faults.base import Spec, addresses
from chaos.faults.kind import ENDED, Effect, FaultRefused, Kind, Step, Victim
from chaos.faults.registry import kinds
from chaos.nemesis.journal import Journal, JournalEntry
from chaos.planning.guard import BeyondBudget
from cluster.real.wall_clock import clock_file
from cluster.runtime.base import PEER_PORT, Cluster
from cluster.runtime.foreign.base import ForeignCluster
from cluster.runtime.host import HostError

if TYPE_CHECKING:
    from cluster.runtime.host import Host

AT_ONCE = 8
HEALING_WAIT_S = 5.0
"""A fault that begins when another ends waits so long for that to be undone."""
T = TypeVar("T")


def for_each(names: Iterable[str], work: Callable[[str], T]) -> dict[str, T]:
    """All at once; the first exception is raised after all have ended."""
    with ThreadPoolExecutor(AT_ONCE) as pool:
        begun = {name: pool.submit(work, name) for name in names}
    return {name: future.result() for name, future in begun.items()}


def carry_out(host: Host, steps: Iterable[Step], **more: Any) -> None:
    for operation, args in steps:
        host.call(operation, **args, **more)


def lacking_mechanism(kind: type[Kind[Any]], host: Host) -> str | None:
    """What a machine's kernel or tools lack for a kind."""
    for need in kind.needs:
        if (why := host.call("try_out", argv=need.argv, stdin=need.stdin)) is not None:
            return f"it needs {need.what}: {why}"
    return None


class Stepwise:
    """Implements :class:`chaos.faults.base.Fault` for a kind. One instance brings one fault in; any can renew or heal
    it, also where the kind's plug-in is not installed."""

    needs_process = True

    def __init__(self, kind: str) -> None:
        self.kind = kind
        self._aimed: dict[str, tuple[Kind[Any], Victim]] = {}

    @property
    def definition(self) -> type[Kind[Any]]:
        return kinds().get(self.kind, Kind)

    @property
    def needs_disk(self) -> bool:
        return self.definition.needs_disk

    @property
    def ends_process(self) -> bool:
        return self.definition.ends_process

    @property
    def goes_with_process(self) -> bool:
        """Whether the fault is gone once its target's process has ended."""
        return not self.ends_process

    def preflight(self, cluster: Cluster, spec: Spec) -> None:
        if why := self.definition(spec.options).refusal(simulated=False):
            raise FaultRefused(f"'{spec.name}' cannot be played: {why}")
        for host, name in {cluster.host_of(name): name for name in spec.targets or cluster.nodes}.items():
            with self._refusing(name):
                if why := lacking_mechanism(self.definition, host):
                    raise FaultRefused(why)
        for name in spec.targets:
            self._aim(cluster, name, "preflight", spec)

    def undo_record(self, cluster: Cluster, entry_id: str, spec: Spec) -> dict[str, Any]:
        if (occupies := occupied_by(self.kind)) is not None:
            self._wait_for_room(cluster, spec, occupies)
        victims = {}
        for name in spec.targets:
            kind, victim, undo = self._aim(cluster, name, entry_id, spec)
            if victim.peers is not None and not victim.peers:
                raise FaultRefused(f"{name} cannot have {self.kind}: none of its peers has an address")
            self._aimed[name] = kind, victim
            victims[name] = {"process": victim.process, "undo": undo, "renewal": kind.renewal(victim)}
        for_each(victims, lambda name: self._aimed[name][0].baseline(self._aimed[name][1]))
        return {"victims": victims, "occupies": occupies, "boots": self.ends_process}

    def inject(self, cluster: Cluster, entry: JournalEntry, spec: Spec) -> str:
        def inject(name: str) -> None:
            kind, victim = self._aimed[name]
            kind.inject(replace(victim, lease_s=entry.lease_s))

        begun = time.monotonic()
        for_each(self._aimed, inject)
        return f"{self.kind} on {', '.join(self._aimed)} within {(time.monotonic() - begun) * 1000:.0f} ms"

    def verify(self, cluster: Cluster, entry: JournalEntry, spec: Spec) -> Effect:
        def verify(name: str) -> Effect:
            kind, victim = self._aimed[name]
            try:
                effect = kind.verify(victim)
                gone = self.goes_with_process and not victim.host.call("alive", process=victim.process)
                return ENDED if gone else effect
            except HostError as error:
                return Effect("not-confirmed", str(error))

        return Effect.worst(for_each(self._aimed, verify))

    def renew(self, cluster: Cluster, entry: JournalEntry) -> None:
        victims, escaped = entry.undo["victims"], self.escaped(cluster, entry)
        for_each(
            [name for name in victims if name not in escaped],
            lambda name: carry_out(cluster.host_of(name), victims[name]["renewal"], lease_s=entry.lease_s),
        )
        if escaped:
            raise PlatformError(f"{', '.join(escaped)} ended or restarted, and is rid of the fault")

    def heal(self, cluster: Cluster, entry: JournalEntry) -> Effect | None:
        victims, escaped = entry.undo["victims"], self.escaped(cluster, entry)
        for_each(victims, lambda name: carry_out(cluster.host_of(name), victims[name]["undo"]))
        if entry.undo["boots"]:
            kept_off = holders(cluster, "process", but=entry.id)
            cluster.boot([name for name in victims if name not in kept_off])
        return cut_short(escaped)

    def escaped(self, cluster: Cluster, entry: JournalEntry) -> list[str]:
        """The victims that are not the process any more which got the fault, although that does not end processes."""
        return [
            name
            for name, victim in entry.undo["victims"].items()
            if not entry.undo["boots"] and not cluster.host_of(name).call("alive", process=victim["process"])
        ]

    def locate(self, cluster: Cluster, victim: Victim) -> Victim:
        """The victim with what depends on the sort of machine that it is."""
        node = cluster.nodes[victim.name]
        if not isinstance(cluster, ForeignCluster):
            return replace(victim, cgroup=node.cgroup(), clock_file=cluster.host_path(clock_file(node.events)))
        here = victim.host.call("gateways", network=victim.network) if victim.peers is None else []
        others = [*victim.others, *((address, 0) for address in here)]
        env = {name: value for name, value in cluster.environment(node.name).items() if name.startswith("FAKETIME")}
        return replace(victim, cgroup=node.cgroup(), others=others, env=env)

    def _aim(self, cluster: Cluster, name: str, entry_id: str, spec: Spec) -> tuple[Kind[Any], Victim, list[Step]]:
        kind = self.definition(spec.options)
        peers = sorted((right in spec.targets, right) for left, right in spec.pairs if left == name)
        running = (it for _, it in peers if it in cluster.nodes and cluster.process(it) is not None)
        with self._refusing(name):
            process = cluster.process(name)
            identity = [] if process is None else [process.pid, process.started]
            if process is None and self.needs_process:
                raise FaultRefused("it is off")
            victim = Victim(
                host=cluster.host_of(name),
                name=name,
                tag=f"{cluster.id}_{entry_id}_{list(cluster.nodes).index(name)}",
                process=identity,
                network=identity,
                data=cluster.nodes[name].data,
                peers=None if kind.peers() is None else [one for _, it in peers for one in addresses(cluster, it)],
                others=[(cluster.nodes[it].address, port_of(cluster, it)) for it in islice(running, 2)],
            )
            victim = self.locate(cluster, victim)
            if kind.needs_disk:
                refuse_shared_disk(cluster, victim)
            return kind, victim, kind.undo(victim)

    @contextmanager
    def _refusing(self, name: str) -> Iterator[None]:
        try:
            yield
        except FaultRefused as error:
            raise FaultRefused(f"{name} cannot have {self.kind}: {error.message}", hint=error.hint) from None
        except HostError as error:
            raise FaultRefused(f"{name} cannot have {self.kind}: {error.reason}") from None

    def _wait_for_room(self, cluster: Cluster, spec: Spec, occupies: str) -> None:
        """A second fault would take the first one's doing for the state to return to."""
        deadline = time.monotonic() + HEALING_WAIT_S
        while taken := [(name, by) for name, by in holders(cluster, occupies).items() if name in spec.targets]:
            if time.monotonic() > deadline:
                name, other = taken[0]
                raise BeyondBudget(f"{name} cannot have {self.kind} while '{other}' is in")
            time.sleep(0.1)


def holders(cluster: Cluster, occupied: str, but: str = "") -> dict[str, str]:
    """The nodes on which a fault occupies something, and that fault's name."""
    return {
        name: entry.name
        for entry in Journal(cluster.state_dir).entries()
        if entry.id != but and entry.undo.get("occupies", occupied_by(entry.kind)) == occupied
        for name in entry.targets
    }


def occupied_by(kind: str) -> str | None:
    """What no second fault may occupy on the same node; None for faults that can overlap."""
    if kind in kinds():
        return kinds()[kind].occupies or kind
    return "process" if kind in ("power-off", "restart") else None


def cut_short(escaped: Sequence[str]) -> Effect | None:
    told = f"{', '.join(escaped)} ended or restarted in the middle of the fault, which may not have outlasted that"
    return Effect("not-confirmed", told) if escaped else None


def port_of(cluster: Cluster, name: str) -> int:
    return cluster.members[name].port if isinstance(cluster, ForeignCluster) else PEER_PORT


def refuse_shared_disk(cluster: Cluster, victim: Victim) -> None:
    if isinstance(cluster, ForeignCluster) and (why := cluster.shared_disk(victim.name)):
        raise FaultRefused(why)
    if cluster.nodes[victim.name].disk is None:
        raise FaultRefused("it has no disk of its own")
    victim.host.call("own_disk", process=victim.process, path=victim.data)
