"""Turns a canary run's events into notifications: one when an alarm fires, and one when it clears. Pure.

An alarm that fired while a Blackstart fault was active, or just reverted, carries the fault's name, so that receivers
can tell practice from an outage.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Mapping, MutableMapping
from dataclasses import dataclass, field, replace
from typing import Any, Final, Literal, NamedTuple
from urllib.parse import quote, urljoin

FAULTS_MAX: Final = 100
"""Healed faults that are remembered; only those of the last windows matter."""
State = Literal["fired", "cleared", "firing", "heartbeat", "test", "began", "ended"]
"""``firing`` is a reminder. The last two are of faults and game days."""


@dataclass(frozen=True, slots=True)
class Notice:
    """A notification for the receivers of alarms, such as that an alarm has fired or cleared.

    ``since_s`` is when the alarm fired, or the canaries started (Unix seconds).
    """

    alarm: str
    state: State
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
    more_within_s: float = 0.0
    """How soon the alarms of other endpoints are likely to change in the same way; 0 if none is."""
    severity_is_label: bool = True
    """False if an earlier release began the episode: Alertmanager knows an alert by its labels, so they must stay."""
    incident: str = ""
    """For PagerDuty, the ID of the incident that this opens, repeats or resolves; empty if it does none of these."""
    began_s: float | None = None
    ended_s: float | None = None
    """The first failure and the recovery, where they are known."""
    follows: str = ""
    """The alarm that has already told of the same outage."""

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

    @property
    def is_endpoint_outage(self) -> bool:
        """Whether the alarm is about the availability of one endpoint."""
        return bool(self.endpoint) and self.topic == "availability"


class _Healed(NamedTuple):
    name: str
    at_s: float


class Episodes:
    """Turns a run's events, in order, into notifications of fired and cleared alarms. ``look_back_s`` is how long
    before an alarm its cause may lie. ``game_day`` names the playbook, if any, and marks all alarms as practice."""

    def __init__(self, watched: str, look_back_s: float, game_day: str = "", link: str = "") -> None:
        self.link = link
        self._game_day = game_day
        self.watched = watched
        self.on: MutableMapping[str, Notice] = {}
        """Alarms that fire, by name, as was said when they began to."""
        self._look_back_s = look_back_s
        self._in: dict[str, None] = {}
        """Faults, in the order in which they came."""
        self._healed: deque[_Healed] = deque(maxlen=FAULTS_MAX)

    def hear(self, event: Mapping[str, Any]) -> Notice | None:
        """Track faults and alarms from a run event; return a notification if an alarm fired or cleared."""
        if event["event"] == "fault":
            self._fault(str(event["name"]), event["state"], event["boot"])
        if event["event"] != "alarm" or (event.get("duplicate") and event["name"] not in self.on):
            return None
        name, why = event["name"], event.get("why", "")
        share, more_within_s = _availability_in(event), event.get("more_within_s", 0.0)
        if event["state"] == "cleared":
            end = {"cleared_s": event["wall"], "availability": share, "why": why, "more_within_s": more_within_s}
            begun = self.on.pop(name, None)
            times = {"began_s": event["began"], "ended_s": event["ended"]} if "ended" in event else {}
            return begun and replace(begun, state="cleared", **end, **times)
        if name in self.on or event.get("held"):
            return None
        endpoint = event.get("endpoint") or ""
        self.on[name] = Notice(
            alarm=name,
            state="fired",
            watched=self.watched,
            since_s=event["wall"],
            az=event.get("az"),
            availability=share,
            why=why,
            threshold=event.get("threshold"),
            game_day=event.get("game_day")
            or self._game_day
            or ", ".join(self._causes(event["boot"], event.get("cause_s") or self._look_back_s)),
            labels=event.get("labels") or {},
            annotations=event.get("annotations") or {},
            severity=event.get("severity") or "critical",
            topic=event.get("topic") or "",
            endpoint=endpoint,
            more_within_s=more_within_s,
            title=event.get("title") or "",
            link=self._link_to(endpoint),
            began_s=event.get("began"),
            follows=event.get("follows") or "",
        )
        return self.on[name]

    def _link_to(self, endpoint: str) -> str:
        if "{endpoint}" in self.link and not endpoint:
            return urljoin(self.link, "/")
        return self.link.replace("{endpoint}", quote(endpoint, safe=""))

    def _fault(self, name: str, state: str, boot_s: float) -> None:
        if state != "healed":
            self._in[name] = None
        elif name in self._in:
            del self._in[name]
            self._healed.append(_Healed(name, boot_s))

    def _causes(self, now_s: float, look_back_s: float) -> list[str]:
        """Faults that were active during the windows that an alarm evaluates."""
        lately = [fault.name for fault in self._healed if fault.at_s > now_s - look_back_s]
        return list(dict.fromkeys([*lately, *self._in]))


def _availability_in(event: Mapping[str, Any]) -> float | None:
    """The latest share of an alarm, unless it is a share of something else, such as fast answers."""
    is_under_threshold = event.get("topic") == "availability" and event.get("threshold") is not None
    if not event.get("shares") or (event.get("why") and not is_under_threshold):
        return None
    share: float | None = event["shares"][-1]
    return share
