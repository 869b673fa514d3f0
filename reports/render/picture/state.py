"""Accumulates the state of a system's nodes, faults and alarms from a run's events, in bounded memory. Pure."""

from __future__ import annotations

from collections import deque
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from blackstart._shared.phrases import distinct
from reports.rundir import Event, NodeInfo, Plan, Probe
from reports.rundir.events import handling
from reports.rundir.vocabulary.alarms import AlarmEvent, CanariesEvent, UnverifiedEvent
from reports.rundir.vocabulary.database import (
    DeploymentEvent,
    DrainedEvent,
    FullDisksEvent,
    NodeAddedEvent,
    RedundancyEvent,
    ReplicasEvent,
    ShiftEvent,
    SplitEvent,
)
from reports.rundir.vocabulary.game_days import CorruptionEvent, FaultEvent, LeaderEvent, NodeStateEvent, RunEvent

HISTORY_S: Final = 900
"""Seconds of availability and load that are kept."""
FIRINGS_MAX: Final = 100
FAULTS_MAX: Final = 200
MOMENT_MAX: Final = 1e10
DARK: Final = "power-off"
ROT: Final = "bit-rot"
MALFORMED: Final = (KeyError, TypeError, ValueError, AttributeError)
"""What an event raises whose fields are missing or of the wrong type."""
OVER: Final = ("healed", "refused", "failed")
UNRATED: Final = {
    "data-": ("data", "critical"),
    "certificate-expires-": ("certificate", "warning"),
    "write-limit-": ("monitor", "warning"),
    "blackstart-": ("monitor", "critical"),
}
"""The topic and severity of alarms by the beginning of their names: earlier releases logged neither."""


@dataclass(slots=True)
class ShownFault:
    """One injected or planned fault as the dashboard shows it, built from the run's events."""

    name: str
    kind: str
    targets: list[str] = field(default_factory=list)
    state: str = "planned"
    effect: str = ""
    """``confirmed``, ``not-confirmed`` or ``mismatch``, once somebody looked."""
    detail: str = ""
    injected_s: float | None = None
    healed_s: float | None = None

    @property
    def active(self) -> bool:
        return self.injected_s is not None and self.state not in OVER


@dataclass(slots=True)
class ShownAlarm:
    """One alarm: whether it is on, and since when."""

    name: str
    az: str | None
    on: bool = False
    since_s: float | None = None
    shares: tuple[float | None, ...] = ()
    why: str = ""
    since_wall: float = 0.0
    """Unlike ``since_s``, it is also right for an alarm that fired before a reboot."""
    began_wall: float = 0.0
    """Its incident's first failure, or else when it fired."""
    source: str = ""
    """Whose requests it is about, unless they are the canaries'."""
    topic: str = "availability"
    severity: str = "critical"
    held: bool = False
    """Whether maintenance or a silence kept it from paging."""
    incident: str = ""
    """The id of its incident; empty if it is held, or an earlier release has logged it."""
    cause: str = ""
    """Unlike ``why``, without what other observers saw when it fired."""
    detail: str = ""
    """Why an edit was refused."""
    part: str = ""
    """The route, table, place or part of a cluster that it is about, if any."""
    is_unverified: bool = False
    """Whether it is on without data, which is neither a failure nor a recovery."""
    learns: bool = False
    """Whether it goes by what is usual, so that a person can accept a new level."""

    @property
    def is_finding(self) -> bool:
        """Whether it is about a part of a cluster, and not about requests."""
        return bool(self.part) and self.topic in ("cluster", "data")

    def rate(self, event: AlarmEvent) -> None:
        """Take from an event what the alarm is about, and how urgent it is."""
        for prefix, rating in UNRATED.items():
            if self.name.startswith(prefix):
                self.topic, self.severity = rating
        self.topic = str(event.get("topic") or self.topic)
        self.severity = str(event.get("severity") or self.severity)
        self.held = bool(event.get("held"))
        self.began_wall = sane(event.get("began") or self.since_wall)
        self.source = str(event.get("source") or "")
        self.incident = str(event.get("incident") or "")
        self.cause = str(event.get("cause") or self.why)[:300]
        self.detail = str(event.get("detail") or "")
        self.learns = bool(event.get("learns"))
        labels = event.get("labels") or {}
        self.part = str(labels.get("route") or labels.get("table") or "") if self.source else ""
        if not self.source and self.topic in ("cluster", "data"):
            self.part = str(labels.get("part") or "")
        # Every alarm has the label of the place that judges it. Those about a place also have its name.
        if self.topic == "monitor" and self.name.endswith(f"-{labels.get('place')}"):
            self.part = str(labels["place"])


@dataclass(slots=True)
class Firing:
    """One firing of an alarm: when it fired and when it cleared."""

    name: str
    fired_s: float
    cleared_s: float | None = None
    early_s: float = 0.0
    """How long before it fired its incident began."""
    lasted_s: float | None = None
    """The length of its incident, where that is known."""

    def time(self, t: float, event: AlarmEvent) -> None:
        """Take the incident's own times from an event at ``t``, if it has them."""
        if "began" in event:
            self.early_s = sane(event["wall"]) - sane(event["began"]) - (t - self.fired_s)
        if "ended" in event:
            self.lasted_s = sane(event["ended"]) - sane(event["began"])


@dataclass(frozen=True, slots=True)
class ShownDeployment:
    """The latest state of a release's deployment to the nodes, as the dashboard shows it. ``runs``: release by node."""

    state: str = ""
    text: str = ""
    release: str = ""
    runs: Mapping[str, str] = field(default_factory=dict)
    restarting: tuple[str, ...] = ()


@dataclass(eq=False, repr=False, kw_only=True)
class SystemState:
    """What a run's events have said so far of its nodes, faults and alarms. ``t`` is seconds since it began."""

    plan: Plan | None = None
    deployed: ShownDeployment = field(default_factory=ShownDeployment)
    faults: dict[str, ShownFault] = field(default_factory=dict)
    _names: dict[str, str] = field(default_factory=dict)
    """Unique display name by event name: successive faults may share a name."""
    alarms: dict[str, ShownAlarm] = field(default_factory=dict)
    firings: deque[Firing] = field(default_factory=lambda: deque(maxlen=FIRINGS_MAX))
    canaries_ended: bool = False
    window_s: float = 0.0
    """Over which the canaries' alarms count; 0 where nobody said."""
    first_up: set[str] = field(default_factory=set)
    """Nodes first reported as up. Their peers are polled too, so an unreported peer is down."""
    up: dict[str, bool] = field(default_factory=dict)
    """Nodes that are asked for their status: whether they answered the last time."""
    added: dict[str, NodeInfo] = field(default_factory=dict)
    died: dict[str, str] = field(default_factory=dict)
    """Nodes that exited unexpectedly, and their last output."""
    leaders: dict[str, str | None] = field(default_factory=dict)
    voters: dict[str, list[str]] = field(default_factory=dict)
    """The nodes of each group's storage replicas; earlier releases did not record them."""
    log_replicas: dict[str, list[str]] = field(default_factory=dict)
    damage: dict[str, str] = field(default_factory=dict)
    """The node of each piece of damage that is still on its disk."""
    has_ledger: bool = False
    """Whether the run records what becomes of damage."""
    redundancy: list[tuple[float, int, int]] = field(default_factory=list)
    """When it changed: time, groups, groups below."""
    drained: list[str] = field(default_factory=list)
    left_zone: str = ""
    """The one that a zone shift has taken out of the region's address."""
    full_disks: list[str] = field(default_factory=list)
    """The nodes that say so of themselves."""
    answered_s: dict[str, float] = field(default_factory=dict)
    """By the endpoint's zone, as is the next: when it last gave any answer, be it an error."""
    errors: dict[str, tuple[float, str]] = field(default_factory=dict)
    """When a probe last failed, and how."""

    def apply(self, t: float, event: Event) -> None:
        """Update the state from one event of ``events.jsonl``. Raises one of :data:`MALFORMED`."""
        handler = _HANDLERS.get(str(event["event"]))
        if handler is not None:
            handler(self, t, event)

    def take_answer(self, t: float, probe: Probe) -> None:
        """Note when the endpoint of a probe that was sent at ``t`` last answered, and when it last failed."""
        az, is_right = probe.endpoint_az, probe.outcome == "ok"
        if not is_right:
            error = (t, (probe.error or probe.outcome)[:80])
            self.errors[az] = max(error, self.errors.get(az, error))
        if is_right or probe.status:
            self.answered_s[az] = max(t, self.answered_s.get(az, t))

    # The handlers of events.

    def _on_run(self, t: float, event: RunEvent) -> None:
        self.canaries_ended = event["state"] != "begin"
        if event["state"] == "begin":
            # The same directory may go on with canaries that were started again.
            self.up, self.first_up, self.drained = {}, set(), []
            self.full_disks = []

    def _on_canaries(self, t: float, event: CanariesEvent) -> None:
        self.canaries_ended = event["state"] == "end"
        if event["state"] == "begin":
            self.window_s = min(max(float(event.get("window_s", 0.0)), 0.0), float(HISTORY_S))

    def _on_fault(self, t: float, event: FaultEvent) -> None:
        told, state = str(event["name"]), str(event["state"])
        name = self._names.get(told, told)
        if state == "injecting" and name in self.faults and self.faults[name].state == "healed":
            name = distinct(told, self.faults)
        fault = self.faults.setdefault(name, ShownFault(name, str(event.get("fault_kind", "fault"))))
        self._names[told] = name
        if len(self.faults) > FAULTS_MAX:
            del self.faults[next(iter(self.faults))]
            self._names = {told: name for told, name in self._names.items() if name in self.faults}
        if event.get("targets"):
            fault.targets = [str(target) for target in event["targets"]]
        fault.detail = str(event.get("detail") or fault.detail)
        if state == "injecting":
            fault.injected_s, fault.healed_s = t, None
        elif fault.injected_s is None and state == "injected":
            fault.injected_s = t
        if state in ("confirmed", "not-confirmed", "mismatch"):
            fault.effect = state
            # What only the heal could show comes after it, and does not bring the fault back.
            state = fault.state if fault.state in OVER else state
        if state in OVER and fault.healed_s is None:
            fault.healed_s = t
        fault.state = state

    def _on_deployment(self, t: float, event: DeploymentEvent) -> None:
        state, text, release = (str(event[key]) for key in ("state", "text", "release"))
        if state != "superseded":  # the newer one has the word
            self.deployed = ShownDeployment(state, text, release, dict(event["runs"]), tuple(event["restarting"]))

    def _on_redundancy(self, t: float, event: RedundancyEvent) -> None:
        self.redundancy.append((t, int(event["groups"]), int(event["below"])))
        del self.redundancy[:-400]

    def _on_leader(self, t: float, event: LeaderEvent) -> None:
        node = event.get("node")
        self.leaders[str(event["group"])] = None if node is None else str(node)

    def _on_replicas(self, t: float, event: ReplicasEvent) -> None:
        group = str(event["group"])
        self.log_replicas[group] = [str(node) for node in event["logs"]]
        self.voters[group] = [str(node) for node in event["voters"]]
        if not self.voters[group]:
            del self.voters[group], self.log_replicas[group]
            self.leaders.pop(group, None)

    def _on_corruption(self, t: float, event: CorruptionEvent) -> None:
        if event["state"] == "injected":
            self.damage[str(event["id"])] = str(event["node"])
            self.has_ledger = True
        elif event["state"] in ("repaired", "gone"):
            self.damage.pop(str(event["id"]), None)

    def _on_split(self, t: float, event: SplitEvent) -> None:
        self.leaders.pop(str(event["group"]), None)

    def _on_drained(self, t: float, event: DrainedEvent) -> None:
        self.drained = [str(node) for node in event["nodes"]]

    def _on_shift(self, t: float, event: ShiftEvent) -> None:
        self.left_zone = str(event["zone"])

    def _on_full_disks(self, t: float, event: FullDisksEvent) -> None:
        self.full_disks = [str(node) for node in event["nodes"]]

    def _on_node_added(self, t: float, event: NodeAddedEvent) -> None:
        node = NodeInfo(name=str(event["node"]), role=str(event["role"]), az=str(event["az"]), rack=str(event["rack"]))
        self.added[node.name] = node

    def _on_node(self, t: float, event: NodeStateEvent) -> None:
        name, state = str(event["node"]), str(event["state"])
        if state == "ended":
            self.died[name] = str(event.get("detail") or "it ended by itself")
            return
        if state == "up" and name not in self.up:
            self.first_up.add(name)
        self.up[name] = state != "down"
        if state == "up":
            self.died.pop(name, None)
        if state == "down":
            # A node that lies leads nothing, whatever it last said.
            for group, leader in self.leaders.items():
                if leader == name:
                    self.leaders[group] = None

    def _on_alarm(self, t: float, event: AlarmEvent) -> None:
        name, state = str(event["name"]), str(event["state"])
        az = event.get("az") or event.get("endpoint") or None
        alarm = self.alarms.setdefault(name, ShownAlarm(name, None if az is None else str(az)))
        shares = event.get("shares") or []
        alarm.shares = tuple(None if share is None else float(share) for share in shares)
        alarm.why = str(event.get("why") or "")[:300]
        if state != "fired":
            for firing in self.firings:
                if firing.name == name and firing.cleared_s is None:
                    firing.cleared_s = t
                    firing.time(t, event)
        elif not alarm.on:
            self.firings.append(Firing(name, t))
            self.firings[-1].time(t, event)
        # An alarm that was held back fires again when it pages. The trouble began the first time.
        if state != "fired" or not alarm.on:
            alarm.since_s, alarm.since_wall = t, sane(event.get("wall") or t)
        alarm.on = state == "fired"
        alarm.is_unverified &= alarm.on
        alarm.rate(event)

    def _on_unverified(self, t: float, event: UnverifiedEvent) -> None:
        if alarm := self.alarms.get(str(event["name"])):
            alarm.is_unverified = alarm.on and event["last_failure"] is not None

    # What is asked of it.

    @property
    def is_of_own_system(self) -> bool:
        """Whether it is a game day on the system of a target file."""
        return self.plan is not None and self.plan.foreign

    @property
    def nodes(self) -> list[NodeInfo]:
        """The database's nodes."""
        planned = {node.name: node for node in (self.plan.nodes if self.plan else ()) if node.role != "client"}
        return list((planned | self.added).values())

    def active_faults(self) -> list[ShownFault]:
        """Active faults, oldest first, except deploy and grow: a deployment reports its own nodes."""
        return [fault for fault in self.faults.values() if fault.active and fault.kind not in ("deploy", "grow")]

    def firing(self) -> list[ShownAlarm]:
        """Alarms that are on, and not unverified: the regional one first, and warnings last."""
        firing = [alarm for alarm in self.alarms.values() if alarm.on and not alarm.is_unverified]
        return sorted(firing, key=lambda alarm: (alarm.severity == "warning", alarm.az is not None, alarm.name))

    def unverified(self) -> list[ShownAlarm]:
        return [alarm for alarm in self.alarms.values() if alarm.is_unverified]

    def latest_fault(self, told: str) -> ShownFault:
        """The latest of the faults that events call by this name."""
        return self.faults[self._names[told]]

    def leads(self) -> dict[str, int]:
        """How many groups each node leads."""
        counts: dict[str, int] = {}
        for node in self.leaders.values():
            if node is not None:
                counts[node] = counts.get(node, 0) + 1
        return counts


_HANDLERS = dict([
    handling(RunEvent, SystemState._on_run),
    handling(CanariesEvent, SystemState._on_canaries),
    handling(FaultEvent, SystemState._on_fault),
    handling(DeploymentEvent, SystemState._on_deployment),
    handling(RedundancyEvent, SystemState._on_redundancy),
    handling(LeaderEvent, SystemState._on_leader),
    handling(ReplicasEvent, SystemState._on_replicas),
    handling(CorruptionEvent, SystemState._on_corruption),
    handling(SplitEvent, SystemState._on_split),
    handling(DrainedEvent, SystemState._on_drained),
    handling(FullDisksEvent, SystemState._on_full_disks),
    handling(ShiftEvent, SystemState._on_shift),
    handling(NodeStateEvent, SystemState._on_node),
    handling(NodeAddedEvent, SystemState._on_node_added),
    handling(AlarmEvent, SystemState._on_alarm),
    handling(UnverifiedEvent, SystemState._on_unverified),
])  # fmt: skip


def sane(moment: Any) -> float:
    """Check that a timestamp (run or Unix seconds) is in range. Raises :class:`ValueError`."""
    if not abs(float(moment)) < MOMENT_MAX:
        raise ValueError(f"no moment: {moment}")
    return float(moment)
