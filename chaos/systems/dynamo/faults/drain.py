"""Drain: leaders and replicas leave nodes before these are stopped, and come back afterwards.

It is no fault, but maintenance that a game day holds to its promise: nobody notices. The control plane of the cluster
does the work (:mod:`cluster.node.control.drains`); here it is asked, and watched until nothing more leaves.
``blackstart cluster drain`` does the same by hand.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from math import ceil
from typing import TYPE_CHECKING, Any, NamedTuple, TypeVar

from chaos.errors import InputError, PlatformError
from chaos.faults.base import Effect, Spec

if TYPE_CHECKING:
    from chaos.nemesis.journal import JournalEntry
    from cluster.runtime.base import Cluster

HOLD_REPLICAS = ("storage", "autoadmin")
"""Roles of nodes that something can leave; the others can be stopped at any time."""
CALL_TIMEOUT_S = 2.0
ACTING_TIMEOUT_S = 30.0
POLL_S = 0.25
STUCK_S = 20.0
"""For how long nothing may change before what is left is taken to stay. A member that was not ready to lead is asked
again after 10 s."""

Result = TypeVar("Result")
Call = Callable[[str, str, Mapping[str, Any], float], Any]
"""``call(node, method, params, timeout_s)``; what it raises may have a ``code``."""


class DrainProgress(NamedTuple):
    """How far drained nodes are."""

    nodes: Mapping[str, Mapping[str, Any]]
    needed_by: Sequence[str]
    """Groups that could not write without all of these nodes."""

    def count(self, *what: str) -> int:
        """Groups that are led (``leads``), or replicas that are ``leaving`` or ``staying``."""
        return sum(len(node[each]) for node in self.nodes.values() for each in what)

    @property
    def is_over(self) -> bool:
        """Whether nothing is about to leave."""
        return not self.count("leads", "leaving")

    @property
    def can_stop(self) -> bool:
        """Whether all these nodes can be stopped at once without anybody noticing."""
        return self.is_over and not self.needed_by


class Draining:
    """Asks the control plane of one cluster, whichever of its nodes acts."""

    def __init__(self, call: Call, admins: Sequence[str], pause: Callable[[float], None]) -> None:
        self._call = call
        self._admins = list(admins)
        self._pause = pause

    def ask(self, **params: Any) -> DrainProgress:
        """Raises :class:`InputError` where the request is refused, :class:`PlatformError` where nobody acts."""
        waited_s, said = 0.0, ""
        while waited_s < ACTING_TIMEOUT_S:
            for node in self._admins:
                try:
                    told = self._call(node, "drain", params, CALL_TIMEOUT_S)
                    return DrainProgress(told["drained"], told["needed_by"])
                except Exception as error:
                    refuse(getattr(error, "code", ""))
                    said = str(error)
            self._pause(POLL_S)
            waited_s += POLL_S
        raise PlatformError(f"nobody acts as the control plane: {said}")

    def drain(self, nodes: Sequence[str], tell: Callable[[DrainProgress], None] = lambda now: None) -> str:
        """Drain nodes, and return once nothing more leaves them: what left, in words."""
        before = now = self.ask(nodes=list(nodes))
        still_s = 0.0
        while not now.is_over and still_s < STUCK_S:
            tell(now)
            self._pause(POLL_S)
            last, now = now, self.ask(of=list(nodes))
            still_s = still_s + POLL_S if now == last else 0.0
        return what_left(before, now)


def refuse(code: str) -> None:
    """Raise what a refusal by the control plane means to a person; return where it is to be asked again."""
    if code in ("format", "no-method"):
        hint = "blackstart cluster activate lets it use the formats of this release."
        raise InputError("the cluster's format is that of an older release, which knows no drained nodes", hint=hint)
    if code == "unknown-node":
        raise InputError("the cluster has no such node")


def what_left(before: DrainProgress, now: DrainProgress) -> str:
    """What left the nodes, what stayed, and how long writes stood still."""
    leaders = before.count("leads") - now.count("leads")
    replicas = before.count("leaving", "staying") - now.count("leaving", "staying")
    parts = [f"{counted(leaders, 'leader')} and {counted(replicas, 'replica')} moved away"]
    if now.count("leads"):
        parts.append(f"{counted(now.count('leads'), 'leader')} found no successor")
    if now.count("leaving"):
        parts.append(f"{counted(now.count('leaving'), 'replica')} could not be moved yet")
    if now.count("staying"):
        parts.append(f"{counted(now.count('staying'), 'replica')} stayed, as no other node of the zone has room")
    if leaders:
        pause_s = max(float(node["pause_s"]) for node in now.nodes.values())
        parts.append(f"no partition took longer than {ceil(pause_s * 1000)} ms to change its leader")
    return "; ".join(parts)


def counted(number: int, what: str) -> str:
    return f"{number} {what}" if number == 1 else f"{number} {what}s"


def of_cluster(cluster: Cluster, call: Call, nodes: Sequence[str]) -> Draining:
    """For these nodes of a cluster on this machine."""
    return Draining(call, _admins(cluster, nodes), time.sleep)


def _admins(cluster: Cluster, nodes: Sequence[str]) -> list[str]:
    """The control plane of the nodes' region. Raises :class:`InputError`."""
    regions = {name: cluster.topology.region_of(node.az) for name, node in cluster.nodes.items()}
    meant = sorted({regions[name] for name in nodes}) or [cluster.region]
    if len(meant) > 1:
        hint = f"Take one region at a time: add region={meant[0]} to the selector."
        raise InputError(f"these nodes are in {' and '.join(meant)}", hint=hint)
    return [name for name, node in cluster.nodes.items() if node.role == "autoadmin" and regions[name] in meant]


def in_progress(draining: Draining, nodes: Sequence[str]) -> Effect:
    """Whether the nodes are drained, and can be stopped."""
    if not nodes:
        return Effect("not-confirmed", "none of its targets holds replicas, so there was nothing to drain")
    now = draining.ask(of=list(nodes))
    if absent := [name for name in nodes if name not in now.nodes]:
        return Effect("mismatch", f"the control plane does not list {', '.join(absent)} as drained")
    if now.can_stop:
        return Effect("confirmed", f"{', '.join(nodes)} can be stopped")
    return Effect("mismatch", f"still needed by {', '.join(now.needed_by) or 'groups that are led there'}")


class Drain:
    """See the module's text."""

    kind = "drain"

    def preflight(self, cluster: Cluster, spec: Spec) -> None:
        """The cluster itself says whether it knows drained nodes."""
        _admins(cluster, spec.targets)

    def undo_record(self, cluster: Cluster, entry_id: str, spec: Spec) -> dict[str, Any]:
        return {"nodes": [name for name in spec.targets if cluster.nodes[name].role in HOLD_REPLICAS]}

    def inject(self, cluster: Cluster, entry: JournalEntry, spec: Spec) -> str:
        return _with_control(cluster, entry, lambda draining: draining.drain(entry.undo["nodes"]))

    def verify(self, cluster: Cluster, entry: JournalEntry, spec: Spec) -> Effect:
        return _with_control(cluster, entry, partial(in_progress, nodes=entry.undo["nodes"]))

    def renew(self, cluster: Cluster, entry: JournalEntry) -> None:
        return

    def heal(self, cluster: Cluster, entry: JournalEntry) -> Effect | None:
        """Take the nodes back; what left them returns by itself."""
        _with_control(cluster, entry, lambda draining: draining.ask(nodes=entry.undo["nodes"], undo=True))
        return None


def _with_control(cluster: Cluster, entry: JournalEntry, work: Callable[[Draining], Result]) -> Result:
    from cluster.runtime.control import Control

    with Control(cluster.peers, cluster.key, cluster.id) as control:
        return work(of_cluster(cluster, control.call, entry.undo["nodes"]))
