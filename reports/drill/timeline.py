"""Builds a drill's shared timeline: measured events and people's entries, in the order of the clock. Pure."""

from __future__ import annotations

import time
from collections.abc import Iterable, Mapping
from typing import Any, Final, NamedTuple

from reports.rundir.entries import Entry

MARKS: Final = {
    "note": "Note",
    "acknowledged": "Acknowledged",
    "cause-found": "Cause found",
    "action-item": "Action item",
    "hint": "Hint",
    "reveal": "Revealed",
}


class Row(NamedTuple):
    """One row of a drill's timeline.

    ``kind`` is a mark, or else ``fault``, ``harm``, ``alert``, ``restart`` or ``end``.
    """

    wall: float
    kind: str
    label: str
    text: str
    who: str = ""

    @property
    def clock(self) -> str:
        return time.strftime("%H:%M:%S", time.localtime(self.wall))


def zone_at(wall: float) -> str:
    """The time zone of :attr:`Row.clock`."""
    moment = time.localtime(wall)
    name, offset = time.strftime("%Z", moment), time.strftime("%z", moment)
    return name if name == "UTC" else f"{name} (UTC{offset[:3]}:{offset[3:]})"


def row_of_entry(entry: Entry) -> Row:
    text = entry.text or ("The players now see the fault." if entry.mark == "reveal" else "")
    return Row(entry.wall, entry.mark, MARKS[entry.mark], text, entry.who)


class MeasuredRows:
    """Turns a run's measured events, such as alerts and restarts, into rows of a drill's timeline."""

    def __init__(self) -> None:
        self._firing: set[tuple[str, ...]] = set()

    def of(self, events: Iterable[Mapping[str, Any]]) -> list[Row]:
        return [row for event in events if (row := self.take(event))]

    def take(self, event: Mapping[str, Any]) -> Row | None:
        kind, state = event.get("event"), event.get("state")
        if kind == "restart":
            label = "Replaced" if event["replaced"] else "Restarted"
            return Row(event["wall"], "restart", label, f"{event['node']} was {label.lower()}.")
        if kind == "fault" and state == "injected":
            return Row(event["wall"], "fault", "Fault", f"“{event['name']}” was injected.")
        if kind == "fault" and state == "healed":
            return Row(event["wall"], "fault", "Reverted", "What was left of the fault was reverted.")
        if kind == "incident" and state == "mitigated":
            return Row(event["wall"], "end", "Over", "The load has been well for long enough.")
        if kind == "incident" and state == "expired":
            return Row(event["wall"], "end", "Over", "The time is up.")
        if kind in ("alert", "alarm"):
            return self._alert(event, is_firing=state in ("firing", "fired"))
        return None

    def _alert(self, event: Mapping[str, Any], *, is_firing: bool) -> Row | None:
        labels = [f"{label}={value}" for label, value in event.get("labels", {}).items()]
        key = (event["name"], *labels)
        if is_firing == (key in self._firing):
            return None
        self._firing ^= {key}
        name = f"{event['name']} ({', '.join(labels)})" if labels else event["name"]
        if is_firing:
            return Row(event["wall"], "alert", "Alert", f"{name} fired.")
        return Row(event["wall"], "end", "Cleared", f"{name} cleared.")
