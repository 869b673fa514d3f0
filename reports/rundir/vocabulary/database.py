"""The events of the database, as those who watch it from outside write them."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Literal, NotRequired, TypedDict

from reports.rundir.vocabulary import Times

DeploymentState = Literal["rolling", "paused", "rolling-back", "done", "rolled-back", "superseded", "stuck"]


class RedundancyEvent(Times):
    event: NotRequired[Literal["redundancy"]]
    full: bool
    whole: NotRequired[bool]
    """No group lacks a storage replica. It is absent in old runs, where it is ``full``."""
    groups: int
    below: int
    """The groups with fewer than three durable voters."""
    short: NotRequired[Mapping[str, str]]
    """What the first groups that are not whole lack."""


class CopiesEvent(Times):
    """As :class:`RedundancyEvent`, for one group."""

    event: NotRequired[Literal["copies"]]
    group: str
    full: bool
    whole: bool
    behind: bool
    """All that it lacks is that a voter who answers has not caught up yet."""
    why: str
    """What it lacks."""


class ReplicasEvent(Times):
    """The nodes with a group's replicas. There are none once it has ended."""

    event: NotRequired[Literal["replicas"]]
    group: str
    voters: Sequence[str]
    """Those with its storage replicas."""
    logs: Sequence[str]
    """Those with its log replicas."""


class Placement(TypedDict):
    table: str
    number: int
    """The partition's number in the table."""
    start: str
    end: str
    """With ``start``, its range of storage keys in hex. An empty end is that of the key space."""


class PartitionEvent(Times, Placement):
    """Where a group's partition lies."""

    event: NotRequired[Literal["partition"]]
    group: str


class SplitEvent(Times):
    """A group has ended, and two others hold its keys."""

    event: NotRequired[Literal["split"]]
    group: str


class HotPartition(TypedDict):
    """``reads``, ``writes`` and ``throttled`` are capacity units a second."""

    group: str
    table: str
    start: str
    end: str
    reads: float
    writes: float
    throttled: float
    share: float
    """Of the cap."""
    doing: str
    """What the control plane does about it."""


class HeatEvent(Times):
    """It has no fields while no control plane acts."""

    event: NotRequired[Literal["heat"]]
    count: NotRequired[int]
    """Of all partitions."""
    hottest: NotRequired[Sequence[HotPartition]]


class NodeAddedEvent(Times):
    event: NotRequired[Literal["node-added"]]
    node: str
    role: str
    az: str
    rack: str


class DrainedEvent(Times):
    event: NotRequired[Literal["drained"]]
    nodes: Sequence[str]
    """All that are drained now."""


class FullDisksEvent(Times):
    event: NotRequired[Literal["full-disks"]]
    nodes: Sequence[str]
    """All whose disks are full now."""


class ShiftEvent(Times):
    event: NotRequired[Literal["shift"]]
    zone: str
    """The one that the region has left, or empty."""
    text: str


class AdmissionEvent(Times):
    """Capacity units a second at all routers."""

    event: NotRequired[Literal["admission"]]
    asked: float
    admitted: float
    alone: Mapping[str, float]
    """By router without GAC: what it admits."""


class DeploymentCause(TypedDict, total=False):
    """Once a deployment goes back."""

    cause: str
    why: str


class DeploymentStep(DeploymentCause):
    number: int
    release: str
    state: DeploymentState
    text: str
    restarting: Sequence[str]
    runs: Mapping[str, str]
    """By node: the release of its process."""
    longest_pause_s: float


class DeploymentEvent(Times, DeploymentStep):
    event: NotRequired[Literal["deployment"]]
    name: str


class VerifiedCheck(TypedDict):
    check: str
    partitions: int
    passed: int
    overdue: int
    differing: int
    oldest_s: float | None


class VerifiedEvent(Times):
    """How the background scrub stands."""

    event: NotRequired[Literal["verified"]]
    checks: Sequence[VerifiedCheck]


class Difference(TypedDict):
    """Where a replica differs from its peers. Keys are in hex."""

    group: str
    node_damaged: str
    slot: int
    start: str
    end: str
    key: str | None
    detail: str


class ReplicaDamageEvent(Times, Difference):
    event: NotRequired[Literal["replica-damage"]]
    by: str


class ArchiveDamageEvent(Times):
    event: NotRequired[Literal["archive-damage"]]
    by: str
    object: str
    group: str


class ArchiveRepairedEvent(Times):
    event: NotRequired[Literal["archive-repaired"]]
    object: str
    group: str
    how: str
    node: str
