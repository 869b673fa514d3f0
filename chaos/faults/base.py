"""What every fault is: a preflight, an injection, a proof of its effect, and an undo that needs the journal only.

The undo record is computed by :meth:`Fault.undo_record` *before* anything happens; it is made durable, and only then is
the fault injected. ``heal`` works from that record alone, in any process, any number of times.

This is the interface of faults that hit many nodes in one step, or ask the database. One that hits each victim by
itself is written more briefly as a :class:`chaos.faults.kind.Kind`.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Protocol

from chaos.errors import PlatformError
from chaos.faults.kind import Effect, FaultUnavailable
from chaos.planning.targets import CLIENT, GroupView, NodeRef, in_regions

if TYPE_CHECKING:
    from chaos.faults.network.cuts import Pair
    from chaos.nemesis.journal import JournalEntry
    from chaos.planning.guard import Disturbance
    from cluster.runtime.base import Cluster

__all__ = ["ALREADY_OFF", "Changed", "Effect", "Fault", "FaultUnavailable", "Spec", "addresses", "node_refs"]

ALREADY_OFF = Effect("not-confirmed", "none of its targets was running when it was injected")


class Changed(PlatformError):
    """The target changed after the fault was prepared. Nothing was injected; prepare it again."""


@dataclass(frozen=True, slots=True)
class Spec:
    """One fault as resolved: what to do to whom."""

    name: str
    targets: tuple[str, ...]
    options: dict[str, Any]
    pairs: frozenset[Pair] = field(default=frozenset())
    """For partitions: whose packets to whom are dropped, by node name. Else each target with each of its peers."""
    seed: str = ""
    """For what is chosen at random at the moment of injection."""
    groups: tuple[GroupView, ...] = ()
    """The groups as they are at that moment."""
    avoid: frozenset[str] = frozenset()
    """Groups that must not be hurt: they have a damaged replica already."""
    harm: Disturbance | None = None
    """What the guard counts while the fault is active."""


class Fault(Protocol):
    """One kind of fault. Renewing and healing need the journal entry alone."""

    kind: str

    def preflight(self, cluster: Cluster, spec: Spec) -> None:
        """Ask the kernel and the runtime whether the mechanism is there. Raises :class:`FaultUnavailable`."""
        ...

    def undo_record(self, cluster: Cluster, entry_id: str, spec: Spec) -> dict[str, Any]:
        """Everything that :meth:`heal` will need; touches nothing."""
        ...

    def inject(self, cluster: Cluster, entry: JournalEntry, spec: Spec) -> str:
        """Make it so; what was done, in a sentence with figures."""
        ...

    def verify(self, cluster: Cluster, entry: JournalEntry, spec: Spec) -> Effect:
        """Read the effect back."""
        ...

    def renew(self, cluster: Cluster, entry: JournalEntry) -> None:
        """Restart the timeout after which the kernel lifts it."""
        ...

    def heal(self, cluster: Cluster, entry: JournalEntry) -> Effect | None:
        """Undo it. Idempotent. Returns an effect where only healing can show it (lost unsynced data)."""
        ...


def node_refs(cluster: Cluster) -> list[NodeRef]:
    """The nodes of a running cluster and its zones' clients, as selectors see them."""
    nodes = [NodeRef(n.name, n.role, n.az, n.rack, n.address) for n in cluster.nodes.values()]
    zones = sorted({node.az for node in nodes if node.az})
    return in_regions(nodes, cluster.topology) + [NodeRef(f"client-{az}", CLIENT, az, "", "") for az in zones]


def addresses(cluster: Cluster, name: str) -> tuple[str, ...]:
    """A node's addresses; for ``client-a`` every address that belongs to zone a's clients, used or not."""
    if name in cluster.nodes:
        return cluster.addresses_of(name)
    return cluster.client_addresses(name.removeprefix("client-"))
