"""Reads the user's Prometheus alert rules, and when their alerts fired, from a run's recorded events."""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import pairwise
from typing import Final, NamedTuple

import msgspec

from blackstart._shared.phrases import seconds
from reports.judges.alerts.selector import is_of_canaries, selector_of
from reports.rundir import Event
from reports.rundir.events import events_of, is_a
from reports.rundir.verdict import AlertRecord, Muted
from reports.rundir.vocabulary.alarms import AlertEvent, AlertsEvent

GROUP_WAIT_S: Final = 30.0
"""Alertmanager's default. An alert that is muted sooner, as by one that arrives just after it, has paged nobody."""
DELIVERY_S: Final = 10.0
"""An alert that fires for so long must have reached Alertmanager."""
NOT_MUTED: Final[tuple[Muted, None]] = ("", None)
START_S: Final = 15.0
"""How long a Prometheus that was restarted may take to answer."""


class Rule(msgspec.Struct, frozen=True):
    """One of the user's Prometheus alert rules, as the run has recorded it. That of a monitor has no query."""

    name: str
    labels: dict[str, str]
    query: str
    for_s: float
    interval_s: float


class Gap(NamedTuple):
    """A period in which the user's alerts could not be watched, and why."""

    begin_s: float
    end_s: float
    why: str

    @property
    def text(self) -> str:
        return f"from {seconds(self.begin_s)} to {seconds(self.end_s)}, {self.why}"

    def ends_with_restart(self, restart_s: float) -> bool:
        """A restart after which Prometheus stays away does not explain that. One is noticed up to a second late."""
        return max(self.begin_s, self.end_s - START_S) <= restart_s <= self.end_s + 1


@dataclass
class Watched:
    """A run's record of the user's Prometheus: its rules, their alerts, and the periods without data."""

    rules: list[Rule]
    has_alertmanager: bool
    pages: str = ""
    has_all: bool = False
    """Whether the run had no canaries of its own, so that their names are those of the monitor's alarms."""
    alerts: list[AlertRecord] = field(default_factory=list)
    """In the order in which they began."""
    gaps: list[Gap] = field(default_factory=list)
    errors: dict[str, str] = field(default_factory=dict)
    """Why rules could not be evaluated."""
    series: dict[str, dict[str, list[list[float]]]] = field(default_factory=dict)
    """For each silent rule and each of its selectors, the periods in which that had series."""

    def has(self, name: str) -> bool:
        """Whether a playbook's name is about these alerts."""
        return self.has_all or not is_of_canaries(name)

    def is_paging(self, name: str, labels: Mapping[str, str]) -> bool:
        """Without ``pages``, every alert counts."""
        return not self.pages or selector_of(self.pages).matches(name, labels)

    def gap_within(self, begin_s: float = 0.0, end_s: float = math.inf) -> Gap | None:
        return next((gap for gap in self.gaps if gap.begin_s < end_s and gap.end_s > begin_s), None)


def watched_in(events: Sequence[Event]) -> Watched | None:
    """None if no Prometheus was watched."""
    states = {event["state"]: event for event in events_of(AlertsEvent, events)}
    if "begin" not in states:
        return None
    begin = states["begin"]
    watched = Watched(msgspec.convert(begin["rules"], list[Rule]), begin["alertmanager"], begin.get("pages", ""))
    watched.has_all = begin.get("has_all", False)
    for event in events:
        if is_a(event, AlertsEvent) and event["state"] == "gap":
            watched.gaps.append(Gap(event["t"] - event["seconds"], event["t"], event["why"]))
    if end := states.get("end"):
        watched.errors, watched.series = end["errors"], end["series"]
    else:
        watched.gaps.append(Gap(states["begin"]["t"], events[-1]["t"], "the watch on the alerts has no recorded end"))
    end_s = (end or events[-1])["t"]
    watched.alerts = [_record(story, watched, end_s) for story in _stories(events)]
    return watched


def _stories(events: Iterable[Event]) -> list[list[AlertEvent]]:
    """The events of each alert, from its first state until it is inactive."""
    stories: list[list[AlertEvent]] = []
    active: dict[object, list[AlertEvent]] = {}
    for event in events_of(AlertEvent, events):
        key = (event["name"], *sorted(event["labels"].items()))
        if key not in active:
            stories.append(active.setdefault(key, []))
        active[key].append(event)
        if event["state"] == "inactive":
            del active[key]
    return stories


def _record(story: Sequence[AlertEvent], watched: Watched, end_s: float) -> AlertRecord:
    first, last = story[0], story[-1]
    firing = [event for event in story if event["state"] == "firing"]
    cleared_s = last["t"] if last["state"] == "inactive" else None
    realities = [event["monitor"] for event in firing if "monitor" in event]
    can_be_muted = firing and (watched.has_alertmanager or realities)
    muted, unmuted_s = _muted(firing, cleared_s or end_s) if can_be_muted else NOT_MUTED
    if realities:
        muted = muted or ("not-paging" if first["labels"]["severity"] == "warning" else "")
    elif not watched.is_paging(first["name"], first["labels"]):
        muted, unmuted_s = "not-paging", None
    return AlertRecord(
        name=first["name"],
        labels=first["labels"],
        pending_s=first["t"],
        fired_s=firing[0]["t"] if firing else None,
        cleared_s=cleared_s,
        would_fire_s=None if firing else first["t"] + first["for_s"],
        muted=muted,
        unmuted_s=unmuted_s,
        monitor=realities[-1] if realities else "",
        has_outlasted=("practice", "real") in pairwise(realities),
    )


def _muted(firing: Sequence[AlertEvent], end_s: float) -> tuple[Muted, float | None]:
    """Why Alertmanager has notified nobody of an alert; or, if it has after a delay, from when on."""
    seen = [event for event in firing if event["alertmanager"]]
    if not seen:
        return ("undelivered", None) if end_s - firing[0]["t"] >= DELIVERY_S else NOT_MUTED
    muted = [event["alertmanager"] for event in seen if event["alertmanager"] != "active"]
    if not muted:
        return NOT_MUTED
    for event, (since_s, until_s) in zip(seen, pairwise([*(event["t"] for event in seen), end_s]), strict=True):
        if event["alertmanager"] == "active" and until_s - since_s >= GROUP_WAIT_S:
            return "", None if event is seen[0] else since_s
    return muted[-1], None
