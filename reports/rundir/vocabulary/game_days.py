"""The events of any game day: its course, its faults, its load, and what happens to the nodes."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Literal, NotRequired, TypedDict

from reports.rundir.vocabulary import Times

Ended = Literal["completed", "aborted", "interrupted", "error"]
Phase = Literal[
    "resolve", "preflight", "deploy", "warm-up", "steady-before", "method", "steady-after",
    "rollback", "quiesce", "verify", "tear-down", "leftovers", "report",
]  # fmt: skip
FaultState = Literal[
    "injecting", "injected", "confirmed", "not-confirmed", "mismatch", "healing", "healed", "skipped", "refused",
    "failed",
]  # fmt: skip
CorruptionState = Literal["injected", "found", "repaired", "gone"]
PodState = Literal["unready", "ready", "died", "restarted", "crash-loop", "evicted", "deleted", "replaced"]
When = Literal["before", "during", "after"]


class RunEvent(Times):
    """A game day or a monitor begins or ends."""

    event: NotRequired[Literal["run"]]
    state: Literal["begin", "end"]
    # At the begin:
    playbook: NotRequired[str]
    seed: NotRequired[int]
    cluster: NotRequired[str]
    hidden: NotRequired[bool]
    """Only of a hidden drill."""
    again: NotRequired[str]
    """The command that starts a monitor again."""
    # At the end:
    ended: NotRequired[Ended]
    reason: NotRequired[str]
    unsteady: NotRequired[bool]
    """Whether it was aborted for want of a steady state."""
    history_bytes: NotRequired[Mapping[str, int]]
    """The size of each file of the history."""


class PhaseEvent(Times):
    event: NotRequired[Literal["phase"]]
    phase: Phase
    state: Literal["begin", "end"]


class FaultEvent(Times):
    event: NotRequired[Literal["fault"]]
    name: str
    fault_kind: NotRequired[str]
    targets: NotRequired[Sequence[str]]
    state: FaultState
    detail: NotRequired[str]
    """What the confirmation saw."""
    no_path: NotRequired[Sequence[str]]
    """At ``injected``: the zones where canaries have no path until it heals."""
    hits: NotRequired[int]
    """At the read-back that ends a network fault: the application's own packets or requests that it has hit, if they
    were counted."""
    entry: NotRequired[str]
    """Beside canaries that are left running: which one of the journal it is."""


class CorruptionEvent(Times):
    """One line of the ledger as it changes."""

    event: NotRequired[Literal["corruption"]]
    id: str
    node: str
    file: str
    state: CorruptionState
    detail: str


class NodeStateEvent(Times):
    event: NotRequired[Literal["node"]]
    node: str
    state: Literal["up", "down", "aside", "ended"]
    detail: str


class LeaderEvent(Times):
    event: NotRequired[Literal["leader"]]
    group: str
    node: str | None
    """The new leader."""
    previous: str | None


class PodsEvent(Times):
    """The watch on the user's pods begins or ends."""

    event: NotRequired[Literal["pods"]]
    state: Literal["begin", "end"]
    unseen: NotRequired[str]
    """At the begin: what the account may not see."""


class PodDetails(TypedDict, total=False):
    stays_in_service: bool
    last_lines: list[str]


class PodChangeEvent(Times, PodDetails):
    """What Kubernetes has done to a pod. :class:`reports.rundir.verdict.PodEvent` explains the fields."""

    event: NotRequired[Literal["pod"]]
    node: str
    pod: str
    state: PodState
    text: str
    cluster_time: str


class LoadEvent(Times):
    """A second of a zone's load, with the fields of its line in ``load/<az>.jsonl``."""

    event: NotRequired[Literal["load"]]
    az: str
    second: int
    offered: int
    sent: int
    skipped: int
    ok: int
    failed: int
    unmet: NotRequired[int]
    unknown: int
    p50_ms: float | None
    p99_ms: float | None
    surges: NotRequired[Mapping[str, int]]
    backlogs: NotRequired[Mapping[str, Sequence[Any]]]
    source: NotRequired[str]
    """Only of Locust's load."""


class ProbeEvent(Times):
    """A reading of a probe of the steady state."""

    event: NotRequired[Literal["probe"]]
    name: str
    query: str
    value: object
    ok: bool
    mode: Literal["edge", "continuous", "during"]
    when: When
    tolerance: NotRequired[str]
    no_data: NotRequired[bool]
    """True where there was nothing to measure."""


class NoteDetails(TypedDict, total=False):
    moment_of: str
    """The name of the fault whose moment has come."""
    failover_of: str
    """The name of a fault that has waited for a new leader."""
    ok: bool
    """Whether that leader came."""
    alarm: str
    """The alarm that a monitor fires because it refuses an edit of a file."""
    detail: str
    """Why it refuses that."""


class NoteEvent(Times, NoteDetails):
    """A text for the reader of the timeline."""

    event: NotRequired[Literal["note"]]
    text: str


class PageEvent(Times):
    """A page that is served during the run. The terminal prints it."""

    event: NotRequired[Literal["page"]]
    name: str
    url: str


class SectionEvent(Times):
    """A section that the system adds to the report."""

    event: NotRequired[Literal["section"]]
    title: str
    lines: Sequence[str]


class ChartFields(TypedDict):
    title: str
    unit: str
    across: NotRequired[str]
    """If it is not empty, this figure stands in the place of the time."""
    logarithmic: NotRequired[bool]
    series: Mapping[str, Sequence[tuple[float, float]]]
    """By name: Unix seconds and values."""


class SummaryEvent(Times):
    """The system's own opening of the report."""

    event: NotRequired[Literal["summary"]]
    headline: str
    chart: ChartFields | None
