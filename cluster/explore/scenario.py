"""A scenario: topology, network conditions, load and a fault schedule. Pure data, generated from a seed by
:mod:`cluster.explore.generator`.

Its faults have the names and options that they have in playbooks.
:mod:`cluster.explore.language.file` saves and loads it.
"""

from __future__ import annotations

from typing import Annotated, Any, Final, Literal

import msgspec

from chaos.faults.registry import faults
from cluster.core.formats import OLDEST
from cluster.explore.variants import VARIANTS
from cluster.gameday.machines.database import Database
from cluster.gameday.machines.simulated import SimulatedMachine

NODES_MAX: Final = 8
"""Storage nodes, control-plane nodes and MemDS together."""
BOOTSTRAP_S: Final = 1.5
"""How long the faults of the bootstrap may go on."""
ZONES: Final = ("a", "b", "c")
ARCHIVE: Final = "archive"
"""The role of the archive's node, and its name."""

LEADER: Final = "leader"
"""A target that resolves to the leader of the action's ``group`` when the action starts."""
HIT: Final = "hit"
"""A target that resolves to the node that hit the probe of the action's trigger."""
ANY_STEP: Final = "any"
"""In a trigger: any probe that has not been hit lately, which is a step of whatever protocol has just begun."""

IDENTITY: Final = "identity-a"

FAULTS: Final = (
    "power-off", "partition", "pause", "disk-error", "disk-full", "disk-read-only", "bit-rot", "drain",
    *(f"{fault}:{option}" for fault, options in VARIANTS.items() for option in options),
)  # fmt: skip
"""The kinds of fault that seeds generate."""
OPERATIONS: Final = (
    "move", "transfer", "hand-over", "split", "grow", "burst", "add-index", "drop-index", "make-table", "delete-table",
    "activate", "deploy", "roll-back", "disable-key", "give-key", "restore",
)  # fmt: skip
"""The other actions: what an operator or a customer asks of the database."""


def extra_faults() -> list[str]:
    """The faults that ``--with`` can add: those that can be reverted, and that work on simulated storage nodes."""
    return [
        name
        for name, fault in faults().items()
        if not (fault.missing(SimulatedMachine) or fault.permanent or Database in fault.requires)
    ]


class Skipped(Exception):
    """Raised when a scheduled action cannot be carried out in the cluster's current state."""


OPS: Final[dict[str, float]] = {"put": 0.2, "cput": 0.14, "update": 0.14, "delete": 0.06, "get": 0.26, "eget": 0.2}


class Trigger(msgspec.Struct, frozen=True, forbid_unknown_fields=True, omit_defaults=True):
    """Delays an action until a probe (:mod:`cluster.sim.probes`) is hit for the n-th time since the action was due."""

    probe: str = ANY_STEP
    hit: Annotated[int, msgspec.Meta(ge=1)] = 1
    within: Annotated[float, msgspec.Meta(gt=0)] | None = None
    """How long the action waits; by default, until the end of the schedule."""
    otherwise: Literal["skip", "inject"] = "skip"
    """If the probe has not come by then."""


class Action(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """One fault: its start (seconds from the start of the load), duration, and targets (nodes or a group's leader)."""

    action: str
    at: float
    for_: float = msgspec.field(default=0.0, name="for")
    targets: list[str] = []
    with_: dict[str, Any] = msgspec.field(default={}, name="with")
    when: Trigger | None = None
    group: int | None = None
    """With the target :data:`LEADER`: an index into the table's groups; the first by default."""

    @property
    def kind(self) -> str:
        """Its name, and the option that makes it a variant: ``partition:flap``."""
        for option in VARIANTS.get(self.action, ()):
            if option in self.with_:
                return f"{self.action}:{option}"
        return self.action

    def of_group(self, group: int) -> Action:
        """The action with that group, if it is aimed at a leader."""
        return msgspec.structs.replace(self, group=group) if self.targets == [LEADER] else self


class Ballast(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A load that fills disks: so many puts of large items, which go round so many keys."""

    item_bytes: Annotated[int, msgspec.Meta(ge=100, le=400_000)]
    items: Annotated[int, msgspec.Meta(ge=1)]
    keys: Annotated[int, msgspec.Meta(ge=1)]


class Scenario(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A simulated run's topology, load and faults. Times are virtual seconds; probabilities per message or sync."""

    explore: int = 2
    """Version of this format."""
    seed: int
    title: str = ""
    plant: str | None = None
    fails: str = ""
    """The property that this scenario violates, if known."""
    storage: int = 3
    admins: int = 1
    clients: int = 2
    partitions: int = 1
    rate: float = 12.0
    """Operations a second over all clients."""
    keys: int = 8
    ops: dict[str, float] = msgspec.field(default_factory=lambda: dict(OPS))
    transactions: str = ""
    """The transaction workload (``bank``, ``list-append``), or empty for none. If set, each client is a router."""
    tokens: bool = False
    """Write transactions have a client token, as those of SDKs do."""
    pairs: float = 0.0
    """The share of arrivals that are two conditional puts of the table's plain items in one transaction."""
    indexed: bool = False
    """The table has a sort key, a local index and two global ones; others may be added and dropped under way."""
    archive: bool = False
    """Committed log goes to an object store, a node of its own beside all zones."""
    tables: bool = False
    """Other tables are made and deleted beside the one that has the load."""
    expiry: bool = False
    """Some items expire unless they are rewritten in time."""
    troubled_disks: bool = False
    """Disks lose a write, reject writes, or fill up, mostly on leaders."""
    upgrade: bool = False
    """The cluster starts with ``format`` and activates the newest during the run."""
    format: int = OLDEST
    """One at which clusters no longer run, in a saved scenario, stands for the oldest at which they do."""
    older: list[str] = []
    """In an upgrade: the nodes that begin with the release of that format."""
    drains: bool = False
    """Nodes are drained and undrained, and leadership is transferred to chosen members."""
    impatient: bool = False
    """Replicas behind slow disks and links are replaced after a second, not after minutes."""
    streamed: bool = False
    """The table has a stream, which consumers read. Each client then is a router."""
    balancing: bool = False
    """Nodes are added; all have a budget of writes that the load is near to, or over."""
    splits: bool = False
    """Partitions are split."""
    regions: bool = False
    """There is a second region, and a global table. Each client then is a router."""
    backups: bool = False
    """The table is backed up and restored, and snapshots are made after kilobytes of log."""
    encrypted: bool = False
    """The table has a customer's key, and the cluster a node for the key service."""
    api: bool = False
    """A client sends every data operation through signed HTTP. Each client then is a router."""
    disaster: Literal["", "disks", "hole"] = ""
    """With an archive: all disks are lost at the end; ``hole`` also deletes a segment during recovery."""
    earlier_disasters: int = 0
    """Disasters before that one, each followed by a recovery and more writes."""
    archive_damage: Literal["", "flip", "truncate", "remove"] = ""
    """What happens to one archived object before the last recovery looks at the archive."""
    lease_s: float = 1.5
    renewal_s: float = 0.3
    delay_s: float = 0.0003
    jitter_s: float = 0.0005
    loss: float = 0.0
    duplicate: float = 0.0
    reorder: float = 0.0
    sync_s: list[float] = msgspec.field(default_factory=lambda: [0.0005, 0.002])
    stall: float = 0.002
    core_wait_s: float = 0.0
    """The CPU wait that nodes observe; it makes writes linger."""
    small_limits: bool = False
    """Logs are trimmed, checkpoints taken and segments rolled after kilobytes instead of megabytes."""
    knobs: dict[str, int | float] = {}
    """Further limits of the nodes: fields of :class:`cluster.node.config.Limits`."""
    buggify: float = 0.0
    """The share of probes at which messages are late or lost, and disk work is slow."""
    scrub_bytes_per_s: int = 0
    """The rate of the background scrub; 0 for none."""
    preloaded: bool = False
    """Every key is written before the faults begin."""
    steady_load: bool = False
    """The load goes on until every group is repaired."""
    leak_check: bool = False
    """At the end, nodes must have released what they held for finished work."""
    bootstrap: list[Action] = []
    """Faults while the cluster first starts."""
    unrelated: list[Action] = []
    """Faults and changes after the recovery, which must not slow the load's table. Each client then is a router."""
    disk_bytes: Annotated[int, msgspec.Meta(ge=32 << 20)] | None = None
    """The size of the storage nodes' disks."""
    ballast: Ballast | None = None
    outage: list[Action] = []
    """Faults at the very end, under which the ballast is written. The cluster is judged while they last."""
    safety_s: float = 8.0
    method: list[Action] = []
    retries: int = 0
    """How often an action is tried again if it is impossible, for example because its group has no leader."""
    overtime_s: float = 0.0
    """How long the schedule may go on after ``safety_s``, for actions that are late."""
    dark: str = ""
    """A zone or node that is down in the liveness phase; the remaining quorum must make progress."""

    @property
    def born_encrypted(self) -> bool:
        """Whether the table is encrypted from creation, not under load."""
        return self.encrypted and all(action.action != "give-key" for action in self.method)

    def nodes(self) -> list[tuple[str, str, str, str]]:
        """(name, role, zone, rack) of every node but the clients'."""
        found = []
        for index in range(self.storage):
            zone, rack = ZONES[index % 3], index // 3 + 1
            found.append((f"storage-{zone}{rack}", "storage", zone, f"{zone}{rack}"))
        found += [(f"autoadmin-{zone}", "autoadmin", zone, f"{zone}2") for zone in ZONES[: self.admins]]
        found.append(("memds-a", "memds", "a", "a1"))
        found += [(IDENTITY, "identity", "a", "a1")] if self.encrypted or self.api else []
        found += [("gac-a", "gac", "a", "a1")] if self.api else []
        return [*found, (ARCHIVE, ARCHIVE, "", "")] if self.archive else found

    def client_nodes(self) -> list[tuple[str, str, str, str]]:
        """The nodes that send the load: dedicated clients, or routers, which coordinate transactions."""
        routed = self.transactions or self.streamed or self.regions or self.api or self.unrelated
        role = "router" if routed else "client"
        return [(f"{role}-{zone}", role, zone, f"{zone}1") for zone in ZONES[: self.clients]]


SCHEDULES: Final = ("bootstrap", "method", "unrelated", "outage")
"""The fields of a scenario that list actions."""
