"""The formats of ``plan.json`` (the run's plan), ``scrub.json`` (replica digests) and ``leftovers.json`` (leaks)."""

from __future__ import annotations

from typing import Any

import msgspec

DEFAULT_CHECKS = (
    "durability",
    "linearizability",
    "eventual_reads",
    "transactions",
    "replicas_agree",
    "archive_agrees",
    "indexes",
    "corruption",
    "canaries",
    "alarms",
    "leftovers",
)
"""The checks of a stored plan that names none."""


class NodeInfo(msgspec.Struct, frozen=True, kw_only=True):
    """One deployed node of the system under test, as the run's plan records it: its name, role, zone and address."""

    name: str
    role: str
    az: str
    rack: str = ""
    address: str = ""
    region: str = ""
    """Where the cluster has several."""


class PlannedFault(msgspec.Struct, frozen=True, kw_only=True):
    """One fault in a run's plan, with its targets and times resolved.

    ``at_s`` counts from the begin of the method phase, ``for_s`` None = until rollback.
    """

    name: str
    kind: str
    targets: list[str]
    at_s: float
    for_s: float | None = None
    options: dict[str, Any] = {}
    undo: str = ""


class LoadPlan(msgspec.Struct, frozen=True, kw_only=True):
    """The load that a run's plan asks for: its profile, rate, users and keys.

    ``floor`` is the least offered rate (operations/s) at which the run proves something.
    """

    profile: str = ""
    rate: float = 0.0
    users: int = 0
    floor: float = 0.0
    keys: int = 0
    item_bytes: int = 0


class Promises(msgspec.Struct, frozen=True, kw_only=True):
    """What a target file promises. ``consistency`` has the model of each node that clients use; those that are
    ``lagging`` may serve stale reads. A fault may cost ``loss_window_s`` seconds of acknowledged writes."""

    workload: str = "register"
    consistency: dict[str, str] = {}
    read_only: list[str] = []
    lagging: list[str] = []
    loss_window_s: float = 0.0


class Cache(msgspec.Struct, frozen=True, kw_only=True):
    """A cache that nothing empties before a run's last reads. ``nodes`` are those of the run's that are part of it,
    and ``remedy`` says how to get past it."""

    name: str
    nodes: list[str] = []
    remedy: str = ""


class Plan(msgspec.Struct, frozen=True, kw_only=True):
    """``plan.json``: everything decided before anything was touched, and all that judging a stored run needs.

    ``expect`` is the playbook's ``expect`` block with durations in seconds; keys the judge knows are
    ``recovery: {writes, redundancy, detect}`` and ``data: {lost}``. ``checks`` names the checks this run requires: one
    of them unknown makes the verdict ``invalid``. ``shared`` says in sentences what the zones shared in truth,
    ``not_tested`` what the run says nothing about. ``extra`` is for whatever else the engine wants to keep.
    """

    schema: int = 1
    playbook: str
    title: str = ""
    description: str = ""
    tags: list[str] = []
    runtime: str = ""
    seed: int = 0
    commit: str = ""
    started: str = ""
    start_boot_s: float = 0.0
    cluster: str = ""
    region: str = ""
    topology: str = ""
    nodes: list[NodeInfo] = []
    load: LoadPlan = LoadPlan()
    faults: list[PlannedFault] = []
    expect: dict[str, Any] = {}
    checks: list[str] = msgspec.field(default_factory=lambda: list(DEFAULT_CHECKS))
    shared: list[str] = []
    not_tested: list[str] = []
    plant: str | None = None
    promises: Promises | None = None
    caches: list[Cache] = []
    extra: dict[str, Any] = {}

    @property
    def foreign(self) -> bool:
        """Whether the system under test was external, given by a target file."""
        return "targets" in self.extra

    @property
    def on_copy(self) -> bool:
        """Whether that system was a private copy of the user's."""
        return bool(self.extra.get("private_copy"))


class ScrubReplica(msgspec.Struct, frozen=True, kw_only=True):
    """One replica's result in a scrub (a comparison of replicas): a digest of its items at an agreed log position.

    The digest is of the items in key order; ``error`` says why there is none.

    Of one that differs: the range of keys (``start`` to ``end``, hex, an empty end is open) and the first item in it
    that differs (``key``, and how); ``healed_s`` is how long its healing took, where it was asked for and helped.
    """

    replica: str
    node: str
    az: str = ""
    digest: str | None = None
    items: int = 0
    bytes: int = 0
    slot: int = 0
    corrupt: list[str] = []
    error: str | None = None
    start: str | None = None
    end: str | None = None
    key: str | None = None
    difference: str = ""
    healed_s: float | None = None


class ScrubReference(msgspec.Struct, frozen=True, kw_only=True):
    """The reference that a scrub compares a group's replicas with, rebuilt from the archived log to the same position.

    ``problems`` says why there is none.

    ``bridged`` are positions (first, last) whose log was never archived; an image stands for them. ``damaged`` are
    archived objects that are not what they were.
    """

    digest: str | None = None
    items: int = 0
    bytes: int = 0
    segments: int = 0
    archived_bytes: int = 0
    problems: list[str] = []
    bridged: list[tuple[int, int]] = []
    damaged: list[str] = []


class ScrubDisk(msgspec.Struct, frozen=True, kw_only=True):
    """One node's disk, read past the caches: every page of every B-tree and every batch of the log."""

    node: str
    bytes: int = 0
    seconds: float = 0.0
    bad: int = 0
    error: str | None = None


class ScrubGroup(msgspec.Struct, frozen=True, kw_only=True):
    """The result of comparing the replicas of one partition in a scrub, all at the log position ``slot``.

    ``expected`` is how many replicas the group should have.

    ``error`` tells why the group could not be scrubbed at all (no leader, no barrier). Learners may be listed; they
    must agree like the voters.
    """

    group: str
    table: str = ""
    partition: int = 0
    slot: int = 0
    expected: int = 3
    replicas: list[ScrubReplica] = []
    reference: ScrubReference | None = None
    error: str | None = None


class Scrub(msgspec.Struct, frozen=True, kw_only=True):
    """``scrub.json``: every group's replicas at one position each. ``archived`` says whether the cluster has an archive
    that they were compared with; ``background`` is what the nodes' own checks reported during the run."""

    schema: int = 1
    groups: list[ScrubGroup] = []
    archived: bool = False
    disks: list[ScrubDisk] = []
    background: list[dict[str, Any]] = []


class Leftovers(msgspec.Struct, frozen=True, kw_only=True):
    """``leftovers.json``: the host before the run and after it.

    Each side maps a kind (``nft``, ``qdiscs``, ``mounts``, ``loop devices``, ``namespaces``, ``cgroups``,
    ``containers``, ``networks``, ``volumes``, ``processes``) to lines that identify the things of that kind; whoever
    collects them leaves out what other tenants of the machine own. ``errors`` names kinds that could not be read.
    ``kept``: what belongs to an empty network that a container engine would not remove, and is not in ``after``.
    """

    schema: int = 1
    before: dict[str, list[str]] = {}
    after: dict[str, list[str]] = {}
    errors: list[str] = []
    kept: dict[str, list[str]] = {}
