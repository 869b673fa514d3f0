"""Defines the format of ``verdict.json``: whether a run passed and why, with its checks, faults and measurements.

This is version 1. Within a schema number fields are added, never renamed or removed.

Times are seconds since the run began; rates are per second; shares lie between 0 and 1; ``null`` means "not known".
"""

from __future__ import annotations

from typing import Any, Literal

import msgspec

from blackstart.claims import EXIT_CODES, Claim, State, Word
from blackstart.excuses import Excused
from reports.rundir.ledger import DamageEntry
from reports.rundir.vocabulary.game_days import PodState

Result = Literal["ok", "failed", "unknown", "skipped"]
STATES: dict[Result, State] = {"ok": "held", "failed": "refuted", "unknown": "untested", "skipped": "untested"}
"""What each result of a check says of its claim."""

Outcome = Literal["passed", "failed", "untested"]

SCHEMA = 1

Finding = dict[str, Any]
"""One piece of evidence against a run. Always ``what`` (a sentence); where they apply ``operation`` (writer#id),
``op``, ``table``, ``key``, ``value``, ``observed``, ``writer``, ``az``, ``invoked_s``, ``ended_s``, ``related``."""


class LoadSummary(msgspec.Struct, kw_only=True, frozen=True):
    """Counts of the load's operations, without final reads. ``skipped`` are arrivals not sent for want of a user."""

    operations: int = 0
    acknowledged_writes: int = 0
    failed: int = 0
    timed_out: int = 0
    """Those of ``failed`` that were not refused: their connection timed out before anything was sent."""
    overdue: int = 0
    """Those of ``failed`` that stand for work in the background that was not done in time."""
    unknown: int = 0
    skipped: int = 0
    offered_per_second: float | None = None
    per_second: float | None = None
    p50_ms: float | None = None
    p99_ms: float | None = None
    max_ms: float | None = None
    of_locustfile: int = 0
    """Those of ``operations`` that a playbook's locustfile sent, beside the open loop."""
    unvalidated: list[str] = []
    """The tables that it wrote to, and that nothing validated."""
    writes_of_locustfile: int = 0
    """Its requests that wrote to our database and succeeded. ``acknowledged_writes`` has only the declared ones."""

    @property
    def has_writes(self) -> bool:
        """Whether any write of any load has succeeded."""
        return bool(self.acknowledged_writes or self.writes_of_locustfile)

    @property
    def sent_per_second(self) -> float:
        """Rate of the operations actually sent."""
        return (self.offered_per_second or 0.0) * self.operations / max(1, self.operations + self.skipped)


class FaultRecord(msgspec.Struct, kw_only=True, frozen=True):
    """The verdict's record of one fault: its targets, when it was injected and healed, and whether it took effect.

    ``effect`` is what reading it back said; ``planned`` = never injected, ``skipped`` = left out at its time, because
    it would have been beyond the budget or had no targets.
    """

    name: str
    kind: str
    targets: list[str] = []
    injected_s: float | None = None
    healed_s: float | None = None
    lasted_s: float | None = None
    """Only on pods, whose return can take long: the time from the end of the injection to the beginning of the undo."""
    effect: Literal["confirmed", "not-confirmed", "mismatch", "planned", "skipped"] = "planned"
    detail: str = ""
    hits: int | None = None
    """Of a network fault: the application's own packets or requests that it has hit, if they were counted."""

    @property
    def was_idle(self) -> bool:
        """Whether it was in place, but hit nothing of the application."""
        return self.effect == "confirmed" and self.hits == 0

    @property
    def has_struck(self) -> bool:
        return self.effect == "confirmed" and not self.was_idle


class ModelResult(msgspec.Struct, kw_only=True, frozen=True):
    """Whether the clients of some nodes got the promised consistency model, and the strongest models that explain what
    they saw. ``staleness_s`` is the age of the oldest read."""

    promised: str
    nodes: list[str]
    result: Result
    why: str = ""
    not_refuted: list[str] = []
    stale_reads: int | None = None
    staleness_s: float | None = None


class CheckResult(msgspec.Struct, kw_only=True, frozen=True):
    """What one checker says. ``looked_at`` counts what it judged (operations, replicas, things); the list of findings
    is cut, ``found`` is their full number. Where a target file makes promises, ``consistency`` has ``models``, and
    ``durability`` has ``lost_s``: the most seconds of writes that one fault cost. ``journey`` has ``counts``: the
    writes that were ``lost``, ``duplicated``, ``never-finished``, ``read-late``, and ``not-listed``; ``latency``
    counts the arrivals ``unsent-at-saturation``. ``found_at`` has the times of all findings, to a tenth of a second,
    each with their number: when a lost write was acknowledged, or a wrong answer given."""

    name: str
    result: Result
    looked_at: int = 0
    findings: list[Finding] = []
    why: str = ""
    found: int = 0
    seconds: float = 0.0
    models: list[ModelResult] = []
    lost_s: float | None = None
    excused: list[Excused] = []
    counts: dict[str, int] = {}
    found_at: list[tuple[float, int]] = []
    title: str = ""
    """Only a check that a locustfile states has one here."""
    tables: list[str] = []
    """Those that such a check has read."""


class Availability(msgspec.Struct, kw_only=True, frozen=True):
    """Share of operations that got a good answer (success, or a condition that rightly failed), by several keys."""

    overall: float | None = None
    by_az: dict[str, float] = {}
    by_endpoint: dict[str, float] = {}
    by_operation: dict[str, float] = {}
    during_faults: float | None = None
    """Of the load's operations that were due while a fault was active."""
    sent_during_faults: int | None = None
    failed_during_faults: int | None = None
    """The counts behind ``during_faults``; None in verdicts that older releases stored."""


class Step(msgspec.Struct, kw_only=True, frozen=True):
    """Whether and when a partition reached one step of its recovery from a fault, such as accepting writes again.

    The steps form a :class:`Chain`. ``again``: recovered ``after_s`` after the injection; ``kept``: never lost;
    ``never``: not recovered within the run; ``unknown``: no evidence. If writes stopped ``lost_s`` after the injection,
    ``after_s`` counts from then.
    """

    state: Literal["again", "kept", "never", "unknown"] = "unknown"
    after_s: float | None = None
    lost_s: float = 0.0


class Chain(msgspec.Struct, kw_only=True, frozen=True):
    """One partition's recovery from a fault: when the cluster noticed, when writes succeeded again, when
    each of them was on three disks again (log replicas included), and when all its storage replicas were back."""

    group: str
    partition: str
    """``table/number``, or what the group is for; empty where each step is another partition's. A locustfile's table
    counts as a whole, and has no ``group``."""
    detected: Step = Step()
    writes: Step = Step()
    copies: Step = Step()
    whole: Step = Step()

    @property
    def is_of_table(self) -> bool:
        return bool(self.partition) and not self.group


class Recovery(msgspec.Struct, kw_only=True, frozen=True):
    """The cluster's recovery times for one fault, in seconds after its injection.

    ``detected_s``: until the cluster's own view showed it (a group below three voters, or a new leader).
    ``writes_stopped_s``: the longest time without an acknowledged write that began before the fault was healed and
    ended after it was injected.
    ``redundancy_s``: until every group had three durable voters again, log replicas included;
    ``redundancy_after_heal_s`` from the heal, 0 where that was before it.
    ``redundancy_lost``: whether a group was short of one while the fault was active; None: not observed.
    ``whole_s``: until every group had all its storage replicas again; ``whole_after_heal_s`` from the heal.
    ``struck``: how many partitions it touched, None where the run did not record them; ``worst`` is the worst of each
    step, which the figures above repeat, ``typical`` the partition in the middle.
    ``table``: the one that was longest without writes; empty if the built-in load's table was the only one in use.
    """

    fault: str
    detected_s: float | None = None
    writes_stopped_s: float | None = None
    redundancy_s: float | None = None
    redundancy_after_heal_s: float | None = None
    redundancy_lost: bool | None = None
    whole_s: float | None = None
    whole_after_heal_s: float | None = None
    struck: int | None = None
    worst: Chain | None = None
    typical: Chain | None = None
    table: str = ""

    @property
    def was_harmless(self) -> bool:
        """Whether it is known that no partition lost a copy, and that no table stopped taking writes."""
        return self.struck == 0 and self.worst is None


class Outage(msgspec.Struct, kw_only=True, frozen=True):
    """A time without writes that no fault's recovery shows. ``faults`` were active meanwhile; ``table`` is as that of a
    :class:`Recovery`."""

    began_s: float
    lasted_s: float
    table: str = ""
    faults: list[str] = []


class Election(msgspec.Struct, kw_only=True, frozen=True):
    """A partition's leader change or re-election. ``why``: a cause from ``cluster/core/paxos/causes.py``; ``nodes``:
    the nodes that caused it. ``fault`` explains an unintended change; ``needless``: no fault does."""

    partition: str
    at_s: float
    source: str
    target: str
    why: str
    nodes: list[str] = []
    fault: str = ""
    needless: bool = False


class Replacement(msgspec.Struct, kw_only=True, frozen=True):
    """A replica that the control plane rebuilt on the node ``target``; ``done_s`` None: not within the run."""

    partition: str
    began_s: float
    done_s: float | None = None
    source: str
    target: str
    why: str = ""


class AlarmRecord(msgspec.Struct, kw_only=True, frozen=True):
    """One firing of an alarm; ``cleared_s`` None: it was still on when the canaries ended.

    ``az`` is None for the region, and for the alarms on the load.
    """

    name: str
    az: str | None = None
    fired_s: float
    cleared_s: float | None = None


Muted = Literal["", "silenced", "inhibited", "undelivered", "not-paging"]
Reality = Literal["", "practice", "real"]
AlertWord = Literal["alerted", "muted", "pending", "missed", "noise", "quiet", "unknown"]


class AlertRecord(msgspec.Struct, kw_only=True, frozen=True):
    """One of the user's Prometheus alerts, from when its condition began to hold until it no longer did.

    ``fired_s`` None: it was only pending, and would have fired at ``would_fire_s``. ``cleared_s`` None: it lasted to
    the end. ``muted`` says why Alertmanager notified nobody; ``undelivered``: it never got the alert;
    ``not-paging``: the target file's ``pages`` does not select it.
    """

    name: str
    labels: dict[str, str] = {}
    pending_s: float
    fired_s: float | None = None
    cleared_s: float | None = None
    would_fire_s: float | None = None
    muted: Muted = ""
    unmuted_s: float | None = None
    """When Alertmanager let it through, if it was muted at first."""
    monitor: Reality = ""
    """Of an alarm of the system's monitor: what that has last taken it for."""
    has_outlasted: bool = False
    """Whether it was practice, and still failed after the time for recovery."""

    @property
    def paged_s(self) -> float:
        """Of one that has fired: when somebody could first be notified."""
        return self.unmuted_s or self.fired_s or 0.0

    def has_lapsed(self, end_s: float) -> bool:
        """Whether it stopped being pending before ``end_s``, by when it had time to fire."""
        if self.would_fire_s is None or self.cleared_s is None:
            return False
        return max(self.cleared_s, self.would_fire_s) < end_s


class Harm(msgspec.Struct, kw_only=True, frozen=True):
    """The load's failed and slow requests from a fault's injection until the next one's.

    Without harm, ``began_s`` is None.
    """

    sent: int = 0
    failed: int = 0
    slow: int = 0
    began_s: float | None = None
    ended_s: float | None = None


class AlertGrade(msgspec.Struct, kw_only=True, frozen=True):
    """How the user's alerts did in one fault.

    With harm: ``alerted``, ``delay_s`` after it began; only ``muted`` or ``pending`` alerts; or ``missed``. Unless it
    is the first, ``reasons`` says why rules were silent. Without harm: ``noise`` or ``quiet``.
    ``unknown``: the load or Prometheus says too little.
    """

    fault: str
    grade: AlertWord
    text: str
    harm: Harm
    delay_s: float | None = None
    alerts: list[AlertRecord] = []
    reasons: list[str] = []


class AlertReview(msgspec.Struct, kw_only=True, frozen=True):
    """How the user's Prometheus alerts did in a run, with a grade for each fault.

    ``before`` fired without a fault; ``unread`` says when they could not be read.
    """

    rules: int
    has_alertmanager: bool
    faults: list[AlertGrade] = []
    before: list[AlertRecord] = []
    unread: list[str] = []
    pages: str = ""
    """The selector of the alerts that page; empty if the user has not said which do."""


Grade = Literal["", "right", "wrong"]
"""The facilitator's judgement of a diagnosis; empty without any."""


class RouteImpact(msgspec.Struct, kw_only=True, frozen=True):
    """What became of one route's requests during a drill's incident.

    The times are those at which the first and the last were sent that suffered; None if the route was not harmed.
    """

    route: str
    sent: int
    failed: int
    slow: int
    began_s: float | None = None
    ended_s: float | None = None


class Incident(msgspec.Struct, kw_only=True, frozen=True):
    """A drill's incident. ``harm_s`` is when the first request was sent that it hurt; None if it hurt none.

    The next four times count from then, and are None for what never happened. The counts are of the load from then
    until the mitigation. ``zero_wall`` is the beginning of the run, in Unix seconds.
    """

    zero_wall: float
    is_over: bool = False
    """Whether it was mitigated or its time was up, and the run was not cut short before."""
    watches_alerts: bool = False
    """Whether a Prometheus was watched, or canaries ran."""
    harm_s: float | None = None
    alert_s: float | None = None
    acknowledged_s: float | None = None
    cause_s: float | None = None
    mitigated_s: float | None = None
    alert: str = ""
    diagnosis: str = ""
    """What the players wrote when they marked the cause found."""
    cause_grade: Grade = ""
    needed_no_repair: bool = False
    hints: int = 0
    sent: int = 0
    failed: int = 0
    slow: int = 0
    unsent: int = 0
    routes: list[RouteImpact] = []
    was_host_busy: bool = False
    late_writes: int = 0
    unfinished_writes: int = 0
    lost_writes: int | None = None
    lost_by_repair_s: tuple[float, float] | None = None
    """If the players have lost them: when all were last known to be there, and when the next that was kept came."""
    waiting_writes: int = 0
    """Those whose work was not done when the time was up. Only the revert of the fault can have let it finish."""
    removed_volumes: list[str] = []
    """The services of which the players have removed one."""
    harmed_routes: list[str] = []
    """Those that had not recovered when the incident ended."""
    unknown_routes: list[str] = []
    """Those that had had too few requests by then to be judged."""
    remains: str = ""
    """If the load was healthy when the time was up: what was left of the fault, and would have hurt again."""


class PodEvent(msgspec.Struct, kw_only=True, frozen=True):
    """Something that Kubernetes has done to a node's pod, or has said of it.

    ``at_s`` is when the API server told it, and ``cluster_time`` the time that it gave, as in RFC 3339.
    """

    at_s: float
    node: str
    pod: str
    state: PodState
    text: str
    cluster_time: str = ""
    stays_in_service: bool = False
    """Whether a Service still sends requests to a pod that is ``unready``."""
    last_lines: list[str] = []
    """Of the log of a container that has died."""


class RolloutCost(msgspec.Struct, kw_only=True, frozen=True):
    """The requests that were under way during a rollout, and how many of them failed."""

    fault: str
    sent: int
    failed: int


class Healing(msgspec.Struct, kw_only=True, frozen=True):
    """What Kubernetes did to the pods of a run. ``unseen`` says what the account had no right to see."""

    events: list[PodEvent] = []
    rollouts: list[RolloutCost] = []
    watched_until_s: float = 0.0
    unseen: str = ""


class CanaryLatency(msgspec.Struct, kw_only=True, frozen=True):
    """The latency of the canaries' right answers by zone, endpoint and operation: median and 99th percentile, in ms."""

    by_az: dict[str, tuple[float, float]] = {}
    by_endpoint: dict[str, tuple[float, float]] = {}
    by_operation: dict[str, tuple[float, float]] = {}


class CanarySummary(msgspec.Struct, kw_only=True, frozen=True):
    """Canary results over the whole run. ``by_az`` is by the canary's zone; ``wrong`` counts incorrect answers."""

    probes: int = 0
    good: int = 0
    wrong: int = 0
    availability: Availability = Availability()
    p50_ms: float | None = None
    p99_ms: float | None = None
    latency: CanaryLatency = CanaryLatency()


class Expectation(msgspec.Struct, kw_only=True, frozen=True):
    """One expectation of the playbook (``expect`` and the steady state) and its result."""

    name: str
    expected: str
    measured: str
    result: Result
    why: str = ""
    excused: list[Excused] = []


class NamedResult(msgspec.Struct, kw_only=True, frozen=True):
    """The sum of several ``checks``. It has ``passed`` only if the run was completed and each of them held on evidence.

    ``why`` has the key figures.
    """

    result: Outcome
    why: str = ""
    checks: list[str] = []


class ScrubResult(NamedResult, kw_only=True, frozen=True):
    """The scrub's result, with the places on disks that faults have ``damaged``, and how many of those the database
    ``found``, ``repaired``, or had ``overwritten`` before any read. Those ``in_free_space`` are not among them."""

    damaged: int = 0
    found: int = 0
    repaired: int = 0
    overwritten: int = 0
    in_free_space: int = 0


class Verdict(msgspec.Struct, kw_only=True, frozen=True):
    """The contents of ``verdict.json``: whether a run passed, with its checks, faults and measurements.

    ``why`` begins with the headline.
    """

    schema: int = SCHEMA
    verdict: Word
    why: list[str] = []
    playbook: str = ""
    runtime: str = ""
    seed: int = 0
    commit: str = ""
    seconds: float = 0.0
    load: LoadSummary = LoadSummary()
    faults: list[FaultRecord] = []
    checks: list[CheckResult] = []
    availability: Availability = Availability()
    recovery: list[Recovery] = []
    expect: list[Expectation] = []
    plant: str | None = None
    title: str = ""
    started: str = ""
    ended: str = "completed"
    stop_reason: str = ""
    """Why the run ended early; empty if it did not, and in verdicts that older releases stored."""
    canaries: CanarySummary | None = None
    alarms: list[AlarmRecord] = []
    damage: list[DamageEntry] = []
    """The corruption ledger: what was damaged, what found it, and when."""
    elections: list[Election] | None = None
    """Changes of leaders, by time; None where the nodes did not say why."""
    replacements: list[Replacement] = []
    claims: list[Claim] = []
    """What the verdict was decided on; empty in verdicts that older releases stored."""
    alerts: AlertReview | None = None
    """None unless the target file names a Prometheus."""
    incident: Incident | None = None
    """None unless the run is a drill whose fault was injected."""
    healing: Healing | None = None
    """None unless the nodes were pods of the user's."""
    logical_validation: NamedResult | None = None
    """The checks of the clients' recorded operations. None unless the run was on our database."""
    scrub: ScrubResult | None = None
    """The checks of what the disks hold. None unless the run was on our database."""
    stray_outages: list[Outage] = []

    @property
    def exit_code(self) -> int:
        """What ``blackstart run`` exits with."""
        return EXIT_CODES[self.verdict]

    def longest_without_writes(self) -> tuple[float, str] | None:
        """The seconds and the table, whoever caused it; None if writes never stopped."""
        stops = [(it.writes_stopped_s, it.table) for it in self.recovery if it.writes_stopped_s is not None]
        return max([*stops, *((it.lasted_s, it.table) for it in self.stray_outages)], default=None)

    def named_results(self) -> dict[str, NamedResult]:
        """Logical validation and the scrub, by their titles."""
        if self.logical_validation is None or self.scrub is None:
            return {}
        return {"Logical validation": self.logical_validation, "The scrub": self.scrub}
