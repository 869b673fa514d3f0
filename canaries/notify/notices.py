"""Turns a canary run's events into notifications: one when an alarm fires, and one when it clears. Pure."""

from __future__ import annotations

from collections.abc import Mapping, MutableMapping
from dataclasses import dataclass, field, replace
from typing import Any, Literal, NamedTuple
from urllib.parse import quote, urljoin

from blackstart._shared.masking.files import restored
from reports.rundir import Event
from reports.rundir.vocabulary.alarms import AlarmEvent, IncidentKind, IncidentStep, NoticeState

News = Literal["began", "worse", "update", "acknowledged", "reminder", "over"]
"""Only the first two wake anybody."""


class Seen(NamedTuple):
    """What the monitor sees of an incident at present."""

    failing: tuple[str, ...] = ()
    """The subjects of its service that fail, with or without an alarm."""
    words: str = ""
    acknowledged_by: str = ""
    acknowledged: float = 0.0


class Present(NamedTuple):
    """What the monitor knows at present, by which messages are worded when they are sent."""

    incidents: Mapping[str, Seen] = {}
    """Those that are not over, by id."""
    muted: frozenset[str] = frozenset()
    """The alarms that have been silenced since they paged."""
    unverified: Mapping[str, float] = {}
    """The last failure of each alarm that fires without data, in Unix seconds."""
    about_to_fire: frozenset[str] = frozenset()
    """The routes and tables that fail without an alarm."""
    dashboard: str = ""
    """Its address, if that is known."""


@dataclass(frozen=True, slots=True)
class Notice:
    """A notification for the receivers of alarms, such as that an alarm has fired or cleared.

    ``since_s`` is when the alarm fired, or the canaries started (Unix seconds).
    """

    alarm: str
    state: NoticeState
    watched: str
    since_s: float
    cleared_s: float | None = None
    az: str | None = None
    availability: float | None = None
    threshold: float | None = None
    game_day: str = ""
    labels: Mapping[str, str] = field(default_factory=dict)
    annotations: Mapping[str, str] = field(default_factory=dict)
    """Both from the alarm's rule, where a user wrote one."""
    why: str = ""
    """Where the reason is not availability."""
    severity: str = "critical"
    topic: str = ""
    endpoint: str = ""
    title: str = ""
    link: str = ""
    """Only at delivery, since it may have a token."""
    severity_is_label: bool = True
    """False if an earlier release began the episode: Alertmanager knows an alert by its labels, so they must stay."""
    incident: str = ""
    """The id of its incident."""
    kind: IncidentKind = "outage"
    subject: str = ""
    level: tuple[IncidentStep, ...] = ("critical",)
    page_key: str = ""
    """The key of the page that it causes, if several places may send that page."""
    cause: str = ""
    """Its reason, without what others saw at that moment."""
    incident_began_s: float | None = None
    began_s: float | None = None
    ended_s: float | None = None
    """The first failure and the recovery, where they are known."""
    is_withheld: bool = False
    """Whether it is only for the receivers that ask for practice."""

    def as_delivered(self, link: str) -> Notice:
        """With what no file may hold: the notify file's ``link``, and the variables of its annotations."""
        for placeholder, value in (("{endpoint}", self.endpoint), ("{incident}", self.incident)):
            if placeholder in link:
                link = link.replace(placeholder, quote(value, safe="")) if value else urljoin(link, "/")
        is_alarm = self.state in ("fired", "cleared")
        return replace(self, link=link if is_alarm else "", annotations=restored(dict(self.annotations)))

    @property
    def id(self) -> str:
        """Unique ID of one firing, shared by its fired, repeated and cleared notifications."""
        return f"{self.watched.replace(' ', '-')}/{self.alarm}/{round(self.since_s * 1000)}"

    @property
    def began(self) -> float:
        """When its incident began."""
        return self.began_s or self.since_s

    @property
    def ended(self) -> float | None:
        return self.ended_s or self.cleared_s

    @property
    def key(self) -> str:
        """Unique ID of one change of an alarm."""
        return f"{self.id} {self.state}"


class Message(NamedTuple):
    """What a receiver gets at one time. People get the ``news`` of one incident, with its alarms as they are now."""

    notices: tuple[Notice, ...]
    news: News | None = None
    keys: tuple[str, ...] = ()
    """The pages that it opens, repeats, acknowledges or resolves."""
    level: tuple[IncidentStep, ...] = ()
    seen: Seen = Seen()
    unverified: frozenset[str] = frozenset()


@dataclass(frozen=True, slots=True)
class Told:
    """What a receiver has been told of an incident. It is stored."""

    level: tuple[IncidentStep, ...] = ()
    keys: tuple[str, ...] = ()
    """Of its pages. A pager is silent about a key that it knows, so each has its own."""
    paged: float = 0.0
    """When the alarm of the last page fired, in Unix seconds."""
    subjects: tuple[str, ...] = ()
    unverified: tuple[str, ...] = ()
    is_acknowledged: bool = False
    is_over: bool = False
    """It is kept while alarms that were unverified at its end still fire."""


class Episodes:
    """Turns a run's events, in order, into notifications of fired and cleared alarms.

    ``game_day`` names the playbook, if any, and marks all alarms as practice.
    """

    def __init__(self, watched: str, game_day: str = "") -> None:
        self._game_day = game_day
        self.watched = watched
        self.on: MutableMapping[str, Notice] = {}
        """Alarms that fire, by name, as was said when they began to."""

    def hear(self, event: Event) -> Notice | None:
        """Return a notification if an alarm fired or cleared."""
        if event["event"] != "alarm" or (event.get("duplicate") and event["name"] not in self.on):
            return None
        name, why, share = event["name"], event.get("why", ""), _availability_in(event)
        if event["state"] == "cleared":
            begun = self.on.pop(name, None)
            end: dict[str, Any] = {"cleared_s": event["wall"], "availability": share, "why": why, "cause": why}
            times: dict[str, Any] = {"began_s": event["began"], "ended_s": event["ended"]} if "ended" in event else {}
            times["incident_began_s"] = event.get("incident_began")
            return begun and replace(begun, state="cleared", **end, **times)
        if event.get("held"):
            return None
        if name in self.on:
            return self._regroup(self.on[name], event)
        endpoint = event.get("endpoint") or ""
        notice = Notice(
            alarm=name,
            state="fired",
            watched=self.watched,
            since_s=event["wall"],
            az=event.get("az"),
            availability=share,
            why=why,
            threshold=event.get("threshold"),
            game_day=event.get("game_day") or self._game_day,
            is_withheld="withheld" in event,
            labels=event.get("labels") or {},
            annotations=event.get("annotations") or {},
            severity=event.get("severity") or "critical",
            topic=event.get("topic") or "",
            endpoint=endpoint,
            title=event.get("title") or "",
            began_s=event.get("began"),
        )
        self.on[name] = replace(notice, **_grouping_in(event, notice))
        return self.on[name]

    def _regroup(self, notice: Notice, event: AlarmEvent) -> Notice | None:
        """An alarm that a release without incidents has left firing gets one."""
        if notice.incident or "incident" not in event:
            return None
        self.on[notice.alarm] = replace(notice, **_grouping_in(event, notice))
        return self.on[notice.alarm]


def _grouping_in(event: AlarmEvent, notice: Notice) -> dict[str, Any]:
    return {
        "incident": event.get("incident", ""),
        "kind": event.get("kind", notice.kind),
        "subject": event.get("subject", notice.alarm),
        "level": tuple(event.get("level", notice.level)),
        "page_key": event.get("page_key", ""),
        "cause": event.get("cause", event.get("why", "")),
    }


def _availability_in(event: AlarmEvent) -> float | None:
    """The latest share of an alarm, unless it is a share of something else, such as fast answers."""
    is_under_threshold = event.get("topic") == "availability" and event.get("threshold") is not None
    if not event.get("shares") or (event.get("why") and not is_under_threshold):
        return None
    return event["shares"][-1]
