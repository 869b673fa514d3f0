"""Accumulates the dashboard's state from the lines of a run's files, in bounded memory. Pure.

Nothing is assumed of a line but that it is JSON: fields that are missing or of the wrong type leave the state as it was
and are counted, because a page that dies of one odd line is of no use at 3 a.m.
"""

from __future__ import annotations

import math
import re
from collections import Counter, deque
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

from blackstart._shared.phrases import action_state
from canaries.alarms.availability import Timed
from canaries.alarms.evaluation import REGIONAL
from canaries.alarms.trouble import Trouble
from canaries.dashboard.monitor.strips import Strips
from canaries.dashboard.own_state import OwnSystem
from canaries.dashboard.partitions import panel_of, scrub_rows
from canaries.dashboard.seconds import ProbeSecond
from canaries.history.actions import Action
from canaries.history.incidents import StoredAlarm
from canaries.history.places import Places
from canaries.history.requests import STEPS_S, Step
from canaries.history.served import Part
from canaries.history.sums import DAY_S
from canaries.model.catalog import Catalog, QuietPeriod
from canaries.model.counts import SourceReading
from canaries.model.practice import Proof, Round
from canaries.model.timing import block_of
from canaries.rules.budget import ErrorBudget
from loadgen.stats import bucket_of
from reports.judges.drill.incident import ENDINGS
from reports.judges.drill.secrecy import is_drill
from reports.judges.drill.timeline import MeasuredRows, Row
from reports.render.picture.state import HISTORY_S, MALFORMED, ShownAlarm, SystemState, sane
from reports.rundir import Event, Probe, Verdict
from reports.rundir.events import handling
from reports.rundir.history import REQUEST
from reports.rundir.vocabulary.alarms import (
    AlarmEvent,
    AlertEvent,
    AlertsEvent,
    CanariesEvent,
    CustomersEvent,
    MonitorIncidentEvent,
    NotifyEvent,
)
from reports.rundir.vocabulary.database import (
    DeploymentEvent,
    HeatEvent,
    NodeAddedEvent,
    ShiftEvent,
    SplitEvent,
    VerifiedEvent,
)
from reports.rundir.vocabulary.drills import AwaitedEvent, DeadlineEvent, IncidentEvent, LobbyEvent, RemainsEvent
from reports.rundir.vocabulary.game_days import (
    FaultEvent,
    LeaderEvent,
    NodeStateEvent,
    NoteEvent,
    PhaseEvent,
    PodChangeEvent,
    ProbeEvent,
    RunEvent,
)

PHASES_MAX: Final = 30
LOG_MAX: Final = 40
ROWS_MAX: Final = 1000
BUCKET_MAX: Final = 400
"""The bucket of a latency of centuries."""
CONDITIONAL: Final = ("cput", "update")
"""Operations that may rightly fail by their condition: a line of load statistics cannot tell that from a refusal."""


@dataclass(slots=True)
class WatchedServices:
    """The kinds of probe, condition alarms and certificate expiries of the endpoints other than DynamoDB's."""

    steps: dict[str, dict[str, str]] = field(default_factory=dict)
    """The kinds of probe of each, with the user's words for them."""
    condition_alarms: dict[str, str | None] = field(default_factory=dict)
    """Those for lost data and the like, each with its endpoint."""
    certificates: dict[str, float] = field(default_factory=dict)
    """When each expires, in Unix seconds."""


class OpenIncident(NamedTuple):
    """What the monitor last said of an incident that is not over. Times are Unix seconds."""

    began: float
    recovered: dict[str, float]
    """By subject."""
    acknowledged_by: str
    is_practice: bool = False


@dataclass(eq=False, repr=False)
class PageState(SystemState):
    """The dashboard's state, accumulated from a run's events, probes and load. ``t`` is seconds since it began."""

    name: str
    is_secret: bool = field(default=False, kw_only=True)
    """Whether it is given only what the players of a hidden drill may see."""
    own: OwnSystem = field(default_factory=OwnSystem)
    shared_timeline: deque[Row] = field(default_factory=lambda: deque(maxlen=ROWS_MAX))
    _measured_rows: MeasuredRows = field(default_factory=MeasuredRows)
    incident: str = ""
    """A drill's last step, such as ``harm``, ``mitigated`` or ``expired``."""
    postponed_why: str = ""
    is_in_lobby: bool = False
    deadline: tuple[str, float] | None = None
    """What the players of a drill have time for, and until when."""
    harmed_routes: list[str] = field(default_factory=list)
    unknown_routes: list[str] = field(default_factory=list)
    """Both keep a drill's incident from being mitigated."""
    remains: str = ""
    """And so does what is left of its fault."""
    catalog: Catalog = field(default_factory=Catalog)
    jobs: set[str] = field(default_factory=set)
    open_incidents: dict[str, OpenIncident] = field(default_factory=dict)
    _refusals: dict[str, str] = field(default_factory=dict)
    """By alarm, why the latest edit was refused. The alarm itself knows only the first."""
    places: Places | None = None
    actions: list[Action] = field(default_factory=list)
    proofs: list[Proof] = field(default_factory=list)
    rounds: list[Round] = field(default_factory=list)
    silences: list[QuietPeriod] = field(default_factory=list)
    """Those that were set by hand, with their patterns."""
    strips: Strips = field(default_factory=lambda: Strips({}))
    verdict: Verdict | None = None
    cluster: str = ""
    again: str = ""
    """The command that starts the same canaries."""
    trouble: Trouble = field(default_factory=Trouble)
    t: float = 0.0
    """The latest timestamp in any input."""
    zero_wall: float | None = None
    """Unix seconds at the run's beginning."""
    phase: str = ""
    phases_begun: dict[str, float] = field(default_factory=dict)
    ended: str = ""
    reason: str = ""
    own_alarms: dict[str, str | None] = field(default_factory=dict)
    """Zone of each custom alarm; empty if the default alarms are used."""
    refusal_alarms: dict[str, str | None] = field(default_factory=dict)
    services: WatchedServices = field(default_factory=WatchedServices)
    limits_ms: list[float] = field(default_factory=list)
    watchdog_alarms: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    """Coverage gaps that the canaries reported at startup."""
    never_firing: list[str] = field(default_factory=list)
    read_only: list[str] = field(default_factory=list)
    """Endpoints at which they are not allowed to write."""
    unreached: dict[str, str] = field(default_factory=dict)
    """Receivers whose last notification failed, and why."""
    customers: dict[str, str] = field(default_factory=dict)
    """By source, whose requests fail now."""
    troubles: dict[str, str] = field(default_factory=dict)
    """What each node that is asked for its status last said of its health."""
    partitions: dict[str, Any] | None = None
    verified: list[dict[str, Any]] = field(default_factory=list)
    elections: deque[float] = field(default_factory=lambda: deque(maxlen=400))
    seconds: dict[int, ProbeSecond] = field(default_factory=dict)
    urls: dict[str, str] = field(default_factory=dict)
    """By the endpoint's zone."""
    last_probes: dict[str, tuple[float, Probe]] = field(default_factory=dict)  # with the time at which each was sent
    in_a_row: dict[str, tuple[int, int]] = field(default_factory=dict)
    """Each endpoint's latest probes that were good, and its latest right answers that met its objective of latency."""
    objectives_ms: dict[str, float] = field(default_factory=dict)
    log: deque[tuple[float, str, str]] = field(default_factory=lambda: deque(maxlen=LOG_MAX))
    probes: int = 0
    probes_failed: int = 0
    first_probe_s: float = math.inf
    last_probe_s: float = -math.inf
    budgets: list[ErrorBudget] = field(default_factory=list)
    readings: list[SourceReading] = field(default_factory=list)
    steps: dict[str, deque[Step]] = field(default_factory=dict)
    """By source, its readings of the last hour."""
    parts: dict[Part, float] = field(default_factory=dict)
    """When each route and table of the last day has had its last request."""
    statuses: dict[str, Counter[int]] = field(default_factory=dict)
    """By endpoint, the HTTP statuses of the probes that have been read; 0 stands for none."""
    past_incidents: list[list[StoredAlarm]] = field(default_factory=list)
    """The alarms of the newest."""
    read_wall: float = 0.0
    """When budgets and readings were read, in Unix seconds."""
    windows_boot_s: float = 0.0
    grace_s: float = 0.0
    """When the first window began, and how long after its end a window is judged."""
    unreadable: int = 0

    # What comes in.

    def take_event(self, event: Event) -> None:
        """Update the state from one event of ``events.jsonl``; count a malformed one as unreadable."""
        try:
            t = sane(event["t"])
            self.apply(t, event)
            handler = _HANDLERS.get(str(event["event"]))
            if handler is not None:
                handler(self, t, event)
            if self.is_drill and (row := self._measured_rows.take(event)):
                self.shared_timeline.append(row)
            self.t = max(self.t, t)
            if event.get("wall") is not None:
                self.zero_wall = sane(event["wall"]) - t
        except MALFORMED:
            self.unreadable += 1

    def take_probe(self, probe: Probe, start_boot_s: float) -> None:
        """Add one probe from ``canaries/<az>.jsonl`` to the per-second counts, latencies and last errors."""
        t = probe.boot - start_boot_s
        right = probe.outcome == "ok"
        second = self._second(t)
        second.count(probe)
        self.take_answer(t, probe)
        az = probe.endpoint_az
        if az in self.jobs:  # whose probes are no requests
            second.probe_ms.pop(az, None)
        else:
            operation = second.operations.setdefault(probe.op, Timed())
            operation.sent += 1
            operation.times_ms += [probe.ms] if right else []
        if len(self.services.steps.get(az, ())) > 1:
            step = second.steps.setdefault((az, probe.op), Timed())
            step.sent += 1
            step.times_ms += [probe.ms] if right else []
        if isinstance(probe.certificate_expires, float | int):
            self.services.certificates[az] = probe.certificate_expires
        if az not in self.urls or probe.endpoint != self.last_probes[az][1].endpoint:
            self.urls[az] = re.sub(r"(?<=//).*@|\?.*", "", probe.endpoint)  # either part may hold a secret
        self.last_probes[az] = (t, probe)
        self.statuses.setdefault(az, Counter())[probe.status] += 1
        self._count_in_a_row(probe)
        self.trouble.take(probe)
        self.probes += 1
        self.probes_failed += not right
        self.first_probe_s, self.last_probe_s = min(t, self.first_probe_s), max(t, self.last_probe_s)
        self.t = max(self.t, t + probe.ms / 1000)

    def _count_in_a_row(self, probe: Probe) -> None:
        good, prompt = self.in_a_row.get(probe.endpoint_az, (0, 0))
        limit_ms = self.objectives_ms.get(probe.endpoint_az) or min(self.limits_ms, default=0.0)
        if probe.good:
            self.in_a_row[probe.endpoint_az] = good + 1, prompt + 1 if probe.ms <= limit_ms else 0
        else:
            self.in_a_row[probe.endpoint_az] = 0, 0

    def take_step(self, step: Step) -> None:
        steps = self.steps.setdefault(step.source, deque())
        steps.append(step)
        while not step.end - STEPS_S <= steps[0].end <= step.end:  # the clock may have been set back
            steps.popleft()
        self.parts.update((Part(step.source, name), step.end) for name in step.served)
        if block_of(step.end) != block_of(step.end - step.length_s):
            self.parts = {part: at for part, at in self.parts.items() if at > step.end - DAY_S}

    def take_catalog(self, catalog: Catalog) -> None:
        self.catalog = catalog
        self.jobs = {entry.name for entry in catalog.endpoints if entry.is_job}
        self.objectives_ms = {entry.name: entry.latency_ms for entry in catalog.endpoints if entry.latency_ms}

    def take_load(self, az: str, line: Mapping[str, Any], start_boot_s: float) -> None:
        """Add one second of load statistics from ``load/<az>.jsonl`` to the state; ignore other lines."""
        if "second" not in line:
            return
        try:
            t = float(line["boot"]) - start_boot_s
            good, failed = _answered(line.get("by_op", {}))
            unknown, skipped, sent = (int(line.get(name, 0)) for name in ("unknown", "skipped", "sent"))
            latency = latency_of(line, good + failed + unknown)
            self.own.take_routes(t, line.get("routes", {}))
            self.own.take_backlogs(t, line.get("backlogs", {}))
        except (KeyError, TypeError, ValueError, AttributeError, OverflowError):
            self.unreadable += 1
            return
        az = str(line.get("az", az))  # the file of a user's load is not named after a zone
        if REQUEST in line.get("by_op", ()):  # whose errors are all recorded as unknown outcomes
            failed, unknown = failed + unknown, 0
        second = self._second(t)
        second.sent += sent
        second.good += good
        second.failed += failed
        second.unknown += unknown
        second.skipped += skipped
        second.latency.update(latency)
        zone = second.zones.setdefault(az, [0, 0])
        zone[0] += good + failed + unknown
        zone[1] += good
        self.t = max(self.t, t + 1)

    def _second(self, t: float) -> ProbeSecond:
        number = int(t)
        found = self.seconds.get(number)
        if found is None:
            found = self.seconds[number] = ProbeSecond()
            if len(self.seconds) > HISTORY_S + 60:
                newest = max(self.seconds)
                for old in [key for key in self.seconds if key < newest - HISTORY_S]:
                    del self.seconds[old]
        return found

    # The handlers of events.

    def _run(self, t: float, event: RunEvent) -> None:
        if event["state"] == "begin":
            self.cluster = str(event.get("cluster") or "")
            self.again = str(event.get("again") or self.again)
            # The same directory may go on with canaries that were started again.
            self.ended = self.reason = ""
            self.unreached, self.customers = {}, {}
            self._say(t, "run", "begun" if t < 1 else "begun again")
        else:
            self.ended, self.reason = str(event.get("ended", "completed")), str(event.get("reason") or "")
            self._say(t, "run", f"{self.ended}{': ' + self.reason if self.reason else ''}")

    def _phase(self, t: float, event: PhaseEvent) -> None:
        name = str(event["phase"])
        if event["state"] == "end":
            if self.phase == name:
                self.phase = ""
        else:
            self.phase = name
            if name in ("rollback", "quiesce"):
                self.is_in_lobby, self.deadline = False, None
            if len(self.phases_begun) < PHASES_MAX:
                self.phases_begun[name] = t
            self._say(t, "phase", name.replace("-", " "))

    def _fault(self, t: float, event: FaultEvent) -> None:
        fault = self.latest_fault(str(event["name"]))
        said = action_state(fault.kind, str(event["state"]))
        if detail := event.get("detail"):
            said += f" ({detail})"
        self._say(t, "fault", f"{fault.name}: {said}")

    def _deployment(self, t: float, event: DeploymentEvent) -> None:
        self._say(t, "deploy", str(event["text"]))

    def _shift(self, t: float, event: ShiftEvent) -> None:
        self._say(t, "shift", str(event["text"]))

    def _pod(self, t: float, event: PodChangeEvent) -> None:
        self._say(t, "pod", f"{event['node']} {event['text']}")

    def _leader(self, t: float, event: LeaderEvent) -> None:
        if event.get("node") is not None:
            self.elections.append(t)

    def _split(self, t: float, event: SplitEvent) -> None:
        self._say(t, "partition", f"{event['group']} was split")

    def _heat(self, t: float, event: HeatEvent) -> None:
        self.partitions = panel_of(event)

    def _verified(self, t: float, event: VerifiedEvent) -> None:
        self.verified = scrub_rows(event)

    def _node_added(self, t: float, event: NodeAddedEvent) -> None:
        self._say(t, "node", f"{event['node']} was added")

    def _node(self, t: float, event: NodeStateEvent) -> None:
        name = str(event["node"])
        if event["state"] == "ended":
            self._say(t, "node", f"{name}: {self.died[name]}")
        else:
            self.troubles[name] = str(event.get("detail") or "unhealthy")[:120]

    def _alarm(self, t: float, event: AlarmEvent) -> None:
        self._say(t, "alarm", f"{event['name']} {event['state']}")

    def _monitor_incident(self, t: float, event: MonitorIncidentEvent) -> None:
        name = str(event["name"])
        if event["state"] == "over":
            self.open_incidents.pop(name, None)
        else:
            recovered = {str(subject): sane(wall) for subject, wall in event["recovered"].items()}
            who, is_practice = str(event["acknowledged_by"]), bool(event.get("is_practice"))
            self.open_incidents[name] = OpenIncident(sane(event["began"]), recovered, who, is_practice)
        self._say(t, "incident", f"{name} {event['state']}")

    def _alert(self, t: float, event: AlertEvent) -> None:
        self._say(t, "alert", f"{event['name']} is {event['state']}")
        self.own.take_alert(t, event)

    def _alerts(self, t: float, event: AlertsEvent) -> None:
        self.own.take_watch(event)

    def _incident(self, t: float, event: IncidentEvent) -> None:
        self.incident, self.postponed_why = str(event["state"]), str(event.get("why", ""))
        if self.incident in ENDINGS:
            self.deadline = None

    def _lobby(self, t: float, event: LobbyEvent) -> None:
        self.is_in_lobby = event["state"] == "open"
        self.own.leave_out(event.get("left_out", ()))

    def _deadline(self, t: float, event: DeadlineEvent) -> None:
        self.deadline = str(event["of"]), sane(event["until_s"])

    def _awaited(self, t: float, event: AwaitedEvent) -> None:
        self.harmed_routes = list(map(str, event["harmed"]))
        self.unknown_routes = list(map(str, event["unknown"]))

    def _remains(self, t: float, event: RemainsEvent) -> None:
        self.remains = str(event["what"])

    def _notify(self, t: float, event: NotifyEvent) -> None:
        if event["result"] == "told":
            self.unreached.pop(str(event["receiver"]), None)
        else:
            self.unreached[str(event["receiver"])] = str(event.get("why") or event["result"])[:200]

    def _canaries(self, t: float, event: CanariesEvent) -> None:
        if event["state"] == "begin":
            self.windows_boot_s, self.grace_s = (sane(event.get(name, 0.0)) for name in ("begin_boot", "grace_s"))
            self.own_alarms = {str(alarm["name"]): alarm.get("az") for alarm in event.get("alarms", ())}
            self.refusal_alarms = dict(event.get("refusal_alarms", {}))
            self.services.condition_alarms = dict(event.get("condition_alarms", {}))
            self.services.steps = {str(name): dict(steps) for name, steps in dict(event.get("steps", {})).items()}
            self.limits_ms = [float(limit) for limit in event.get("limits_ms", ())]
            self.watchdog_alarms = list(map(str, event.get("watchdog_alarms", ())))
            self.warnings = list(map(str, event.get("warnings", ())))
            self.never_firing = list(map(str, event.get("never_firing", ())))
            self.read_only = list(map(str, event.get("read_only", ())))

    def _customers(self, t: float, event: CustomersEvent) -> None:
        self.customers = {str(source): str(text)[:500] for source, text in dict(event["failing"]).items()}

    def _probe(self, t: float, event: ProbeEvent) -> None:
        result = f"{event.get('value')} {'holds' if event.get('ok') else 'FAILS'}"
        self._say(t, "steady state", f"{event.get('query')} {'has no data' if event.get('no_data') else result}")

    def _note(self, t: float, event: NoteEvent) -> None:
        self._say(t, "note", str(event["text"]))
        if "alarm" in event:
            self._refusals[str(event["alarm"])] = str(event["detail"])

    def _say(self, t: float, kind: str, text: str) -> None:
        # A log that is begun anew repeats what still holds.
        if (line := (t, kind, text[:300])) not in self.log and (not self.log or t >= self.log[0][0]):
            self.log.append(line)

    # What is asked of it.

    @property
    def is_drill(self) -> bool:
        return self.plan is not None and is_drill(self.plan)

    def cause_of(self, alarm: ShownAlarm) -> str:
        detail = self._refusals.get(alarm.name, alarm.detail)
        return f"an edit is not in force: {detail}" if detail else alarm.cause

    def alarm_zones(self, each: str, zones: Iterable[str]) -> dict[str, str | None]:
        """Map every alarm's name to the zone that it watches; ``each`` is the word for a zone in alarm names."""
        names = self.own_alarms or {f"cfa-{each}-{az}": az for az in zones} | {REGIONAL: None}
        besides = self.refusal_alarms | self.services.condition_alarms | dict.fromkeys(self.watchdog_alarms)
        # An alarm that a reload of the watch file has removed is not quiet, but gone.
        logged = {name: alarm.az for name, alarm in self.alarms.items() if alarm.on or not self.catalog.endpoints}
        return names | besides | logged


_HANDLERS = dict([
    handling(RunEvent, PageState._run),
    handling(PhaseEvent, PageState._phase),
    handling(FaultEvent, PageState._fault),
    handling(DeploymentEvent, PageState._deployment),
    handling(ShiftEvent, PageState._shift),
    handling(PodChangeEvent, PageState._pod),
    handling(LeaderEvent, PageState._leader),
    handling(SplitEvent, PageState._split),
    handling(HeatEvent, PageState._heat),
    handling(VerifiedEvent, PageState._verified),
    handling(NodeStateEvent, PageState._node),
    handling(NodeAddedEvent, PageState._node_added),
    handling(AlarmEvent, PageState._alarm),
    handling(MonitorIncidentEvent, PageState._monitor_incident),
    handling(AlertEvent, PageState._alert),
    handling(AlertsEvent, PageState._alerts),
    handling(IncidentEvent, PageState._incident),
    handling(AwaitedEvent, PageState._awaited),
    handling(RemainsEvent, PageState._remains),
    handling(LobbyEvent, PageState._lobby),
    handling(DeadlineEvent, PageState._deadline),
    handling(CanariesEvent, PageState._canaries),
    handling(CustomersEvent, PageState._customers),
    handling(NotifyEvent, PageState._notify),
    handling(ProbeEvent, PageState._probe),
    handling(NoteEvent, PageState._note),
])  # fmt: skip


def latency_of(line: Mapping[str, Any], answered: int) -> Counter[int]:
    """Read the latency histogram from a line of load statistics. Older lines have only two percentiles, which become
    two buckets with ``answered`` samples in total, so that each zone keeps its weight."""
    if "latency" in line:
        found = Counter({int(bucket): int(count) for bucket, count in line["latency"]})
        if not all(0 <= bucket <= BUCKET_MAX for bucket in found):
            raise ValueError("no bucket of a histogram")
        return found
    p50, p99 = line.get("p50_ms"), line.get("p99_ms")
    if p50 is None or p99 is None:
        return Counter()
    slow = math.ceil(answered / 50)
    # A percentile is its bucket's upper edge, which belongs to the next one.
    usual, late = (min(bucket_of(round(ms * 1e6) - 1), BUCKET_MAX) for ms in (p50, p99))
    return Counter({usual: answered - slow}) + Counter({late: slow})


def _answered(by_op: Mapping[str, Mapping[str, int]]) -> tuple[int, int]:
    """Count operations as (good, failed); a failed conditional operation counts as good."""
    good = failed = 0
    for op, outcomes in by_op.items():
        good += outcomes.get("ok", 0)
        if op in CONDITIONAL:
            good += outcomes.get("fail", 0)
        else:
            failed += outcomes.get("fail", 0)
    return good, failed
