"""Builds a drill's shared timeline: measured events and people's entries, in the order of the clock. Pure."""

from __future__ import annotations

import shlex
import time
from collections.abc import Iterable
from typing import Final, NamedTuple

from reports.judges.drill.player_steps import step_of
from reports.rundir import Event
from reports.rundir.entries import Entry
from reports.rundir.events import is_a
from reports.rundir.vocabulary.alarms import AlarmEvent, AlertEvent
from reports.rundir.vocabulary.drills import IncidentEvent
from reports.rundir.vocabulary.game_days import FaultEvent

MARKS: Final = {
    "note": "Note",
    "acknowledged": "Acknowledged",
    "cause-found": "Cause found",
    "close": "Closed",
    "action-item": "Action item",
    "done": "Done",
    "hint": "Hint",
    "cause-right": "Graded",
    "cause-wrong": "Graded",
    "more-time": "Time added",
    "reveal": "Revealed",
}
TEXTS: Final = {
    "close": "The players have closed the diagnosis.",
    "cause-right": "The diagnosis is right.",
    "cause-wrong": "The diagnosis is wrong.",
    "reveal": "The players now see the fault.",
}
"""What some marks say by themselves."""
EARLY: Final = "It does not count, since it came before the fault."


class Row(NamedTuple):
    """One row of a drill's timeline.

    ``kind`` is a mark, or else ``fault``, ``harm``, ``alert``, ``step`` or ``end``.
    """

    wall: float
    kind: str
    label: str
    text: str
    who: str = ""
    command: str = ""
    """That of a step, which the post-mortem leaves out."""

    @property
    def clock(self) -> str:
        return clock_of(self.wall)


def clock_of(wall: float) -> str:
    return time.strftime("%H:%M:%S", time.localtime(wall))


def zone_at(wall: float) -> str:
    """The time zone of :func:`clock_of`."""
    moment = time.localtime(wall)
    name, offset = time.strftime("%Z", moment), time.strftime("%z", moment)
    return name if name == "UTC" else f"{name} (UTC{offset[:3]}:{offset[3:]})"


def row_of_entry(entry: Entry) -> Row:
    parts = [TEXTS.get(entry.mark, ""), entry.text]
    if entry.is_early:
        return Row(entry.wall, "note", "Too early", " ".join([f"{MARKS[entry.mark]}:", *parts[1:], EARLY]), entry.who)
    return Row(entry.wall, entry.mark, MARKS[entry.mark], " ".join(filter(None, parts)), entry.who)


class MeasuredRows:
    """Turns a run's measured events, such as alerts and restarts, into rows of a drill's timeline."""

    def __init__(self, *, was_injected: bool = True) -> None:
        self._was_injected = was_injected
        self._firing: set[tuple[str, ...]] = set()

    def of(self, events: Iterable[Event]) -> list[Row]:
        return [row for event in events if (row := self.take(event))]

    def take(self, event: Event) -> Row | None:
        if step := step_of(event):
            return Row(step.began_wall, "step", step.label, f"{step.clause}.", command=shlex.join(step.command))
        if is_a(event, FaultEvent) and event.get("state") == "injecting":
            outcome = "was injected" if self._was_injected else "could not be injected"
            return Row(event["wall"], "fault", "Fault", f"“{event['name']}” {outcome}.")
        if is_a(event, FaultEvent) and event.get("state") == "healed":
            return Row(event["wall"], "fault", "Ended", "Whatever was left of the fault has ended.")
        if is_a(event, IncidentEvent) and event.get("state") == "mitigated":
            return Row(event["wall"], "end", "Over", "The load has been healthy for long enough.")
        if is_a(event, IncidentEvent) and event.get("state") == "expired":
            return Row(event["wall"], "end", "Over", "The time is up.")
        if is_a(event, IncidentEvent) and event.get("state") == "called-off":
            return Row(event["wall"], "end", "Over", "The drill was called off.")
        if is_a(event, AlertEvent) or is_a(event, AlarmEvent):
            return self._alert(event, is_firing=event.get("state") in ("firing", "fired"))
        return None

    def _alert(self, event: AlertEvent | AlarmEvent, *, is_firing: bool) -> Row | None:
        labels = [f"{label}={value}" for label, value in event.get("labels", {}).items()]
        key = (event["name"], *labels)
        if is_firing == (key in self._firing):
            return None
        self._firing ^= {key}
        name = f"{event['name']} ({', '.join(labels)})" if labels else event["name"]
        if is_firing:
            return Row(event["wall"], "alert", "Alert", f"{name} fired.")
        return Row(event["wall"], "end", "Cleared", f"{name} cleared.")
