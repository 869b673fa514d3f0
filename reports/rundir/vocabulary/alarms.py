"""The events of canaries and their alarms, of the monitor's incidents and messages, and of the user's own alerts."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Literal, NotRequired, TypedDict

from reports.rundir.vocabulary import Times

AlarmState = Literal["fired", "cleared"]
Severity = Literal["critical", "warning"]
IncidentKind = Literal["outage", "job", "data", "certificate", "monitor"]
"""Alarms of different kinds never share an incident. ``outage`` is trouble with availability, latency or traffic."""
IncidentStep = Literal["critical", "customers", "whole"]
IncidentChange = Literal["began", "worse", "grew", "acknowledged", "recovered", "over"]
NoticeState = Literal["fired", "cleared", "heartbeat", "test", "began", "ended"]
"""The last two are of faults and game days."""
DeliveryOutcome = Literal["told", "failing", "given-up", "left"]
"""``failing``: it is tried again. ``left``: the canaries ended first."""
AlertState = Literal["pending", "firing", "inactive"]
AlertmanagerState = Literal["active", "silenced", "inhibited", ""]


class CustomAlarm(TypedDict):
    name: str
    az: str | None


class BoardSettings(TypedDict, total=False):
    """What alarms are judged by."""

    edition: int
    begin_boot: float
    window_s: float
    grace_s: float
    threshold: float
    zones: Sequence[str]
    regions: Mapping[str, Sequence[str]]
    alarms: Sequence[CustomAlarm]
    refusal_alarms: Mapping[str, str | None]
    watchdog_alarms: Sequence[str]
    condition_alarms: Mapping[str, str | None]
    steps: Mapping[str, Mapping[str, Any]]
    limits_ms: Sequence[float]
    outage_s: float
    policies: Any
    sources: Sequence[Mapping[str, Any]]


class CustomersSeen(TypedDict):
    until_boot: float
    windows: Mapping[str, int]
    """By table: those in which the load had requests."""


class CanariesEnd(TypedDict, total=False):
    customers: CustomersSeen
    """At a game day's end."""


class CanariesEvent(Times, BoardSettings, CanariesEnd):
    """The canaries begin, with their settings, or end."""

    event: NotRequired[Literal["canaries"]]
    state: Literal["begin", "end"]
    # Of canaries that are left running:
    each: NotRequired[str]
    resumed: NotRequired[bool]
    # What they cannot see:
    warnings: NotRequired[Sequence[str]]
    never_firing: NotRequired[Sequence[str]]
    read_only: NotRequired[Sequence[str]]


class CanaryEvent(Times):
    """The totals of a zone's canary at a game day's end."""

    event: NotRequired[Literal["canary"]]
    az: str
    sent: int
    good: int
    cpu_s: NotRequired[float]


class WindowEvent(Times):
    """A window of a game day's probes has been judged. An availability is None where nothing was sent."""

    event: NotRequired[Literal["window"]]
    begin_boot: float
    end_boot: float
    sent: int
    region: float | None
    zones: Mapping[str, float | None]
    regions: NotRequired[Mapping[str, float | None]]
    """If there are several."""


class AlarmDetails(Times, total=False):
    """The fields that not every event of an alarm has."""

    az: str | None
    """None for the region, and for customers' requests."""
    threshold: float | None
    shares: Sequence[float | None]
    """The availability of the last windows."""
    window_end_boot: float
    """The end of the window that made it fire or clear."""
    why: str
    """If no window did."""
    source: str
    """If it is about customers' requests; it then has labels, too."""
    labels: Mapping[str, str]
    # Of canaries that are left running:
    annotations: Mapping[str, str]
    severity: Severity
    topic: str
    endpoint: str
    title: str
    cause: str
    detail: str
    learns: bool
    duplicate: bool
    began: float
    ended: float
    held: bool
    """True if nobody is paged for it; it is then logged again when they are."""
    # If it is practice:
    game_day: str
    lease: str
    withheld: bool
    # If it belongs to an incident:
    incident: str
    incident_began: float
    kind: IncidentKind
    subject: str
    level: Sequence[IncidentStep]
    page_key: str


class AlarmEvent(AlarmDetails):
    event: NotRequired[Literal["alarm"]]
    name: str
    state: AlarmState


class UnverifiedEvent(Times):
    """An alarm fires without data, or has data again."""

    event: NotRequired[Literal["unverified"]]
    name: str
    last_failure: float | None
    """None when it has data again."""


class MonitorIncidentEvent(Times):
    """The whole state of a monitor's incident, but for its alarms, whose events name it. Times are Unix seconds."""

    event: NotRequired[Literal["monitor-incident"]]
    state: IncidentChange
    name: str
    kind: IncidentKind
    service: str
    is_practice: bool
    level: Sequence[IncidentStep]
    began: float
    paged: float
    recovered: Mapping[str, float]
    acknowledged_by: str


class CustomersEvent(Times):
    """Whose requests fail, whenever that changes."""

    event: NotRequired[Literal["customers"]]
    failing: Mapping[str, str]
    """By source, in words."""


class ServedRow(TypedDict):
    source: str
    part: str
    """Empty for all routes or tables."""
    requests: int
    failed: int
    p99_ms: float | None


class ServedEvent(Times):
    """Customers' requests since the first fault, by the system's monitor."""

    event: NotRequired[Literal["served"]]
    rows: Sequence[ServedRow]


class ToldNotice(TypedDict):
    id: str
    alarm: str
    state: NoticeState
    incident: NotRequired[str]


class NotifyEvent(Times):
    event: NotRequired[Literal["notify"]]
    receiver: str
    result: DeliveryOutcome
    why: str
    notices: Sequence[ToldNotice]
    """Empty where it was a heartbeat."""


class AlertsEvent(Times):
    """The watch on the alerts of the user's Prometheus and of the system's monitor."""

    event: NotRequired[Literal["alerts"]]
    state: Literal["begin", "unreadable", "gap", "end"]
    """``unreadable`` once a gap has begun, and ``gap`` at its end."""
    # At the begin:
    rules: NotRequired[Sequence[Mapping[str, Any]]]
    """Each has ``name``, ``labels``, ``query``, ``for_s`` and ``interval_s``. Those of the monitor have no query."""
    alertmanager: NotRequired[bool]
    pages: NotRequired[str]
    """The selector of the alerts that page."""
    has_all: NotRequired[bool]
    """The run has no canaries of its own."""
    # Of a gap:
    seconds: NotRequired[float]
    why: NotRequired[str]
    # At the end:
    errors: NotRequired[dict[str, str]]
    """By rule."""
    series: NotRequired[dict[str, dict[str, list[list[float]]]]]
    """By silent rule and selector: from when to when that which it reads existed."""


class AlertEvent(Times):
    event: NotRequired[Literal["alert"]]
    name: str
    labels: dict[str, str]
    for_s: float
    state: AlertState
    alertmanager: AlertmanagerState
    monitor: NotRequired[Literal["practice", "real"]]
    """Only of a monitor's alarm."""
