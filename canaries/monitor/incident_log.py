"""Keeps a monitor's incidents: groups the alarms that page, logs each change, and goes on after a restart."""

from __future__ import annotations

import math
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Final

from canaries.history.actions import Action
from canaries.incidents.events import boot_of, fields_of, incident_id, incidents_in
from canaries.incidents.grouping import Change, Grouping
from canaries.incidents.incident import Firing, Incident
from canaries.monitor.canary_run import CanaryRun, unfinished
from reports.rundir.vocabulary.alarms import AlarmDetails, AlarmEvent

STYLES: Final = {"began": "bold red", "worse": "bold red", "acknowledged": "yellow", "over": "green"}
"""The changes that are printed."""


class IncidentLog:
    """``say`` prints a line in a style. Each incident is over ``calm_s`` after its end."""

    def __init__(self, canary_run: CanaryRun, calm_s: float, say: Callable[[str, str], None]) -> None:
        self.grouping = Grouping(calm_s)
        self._doubted: dict[str, float] = {}
        """Since when each alarm is unverified, in Unix seconds."""
        self.acknowledged: dict[str, float] = {}
        """When each incident was last acknowledged, likewise."""
        self._taken: set[Action] = set()
        self._run, self._host, self._say = canary_run, canary_run.host, say

    def resume(self, firing: Mapping[str, AlarmEvent]) -> None:
        """Go on with the incidents of earlier canaries. ``firing`` has the event of each alarm that has paged."""
        incidents = incidents_in(self._run.remembered("alarm", "monitor-incident"))
        logged = unfinished(self._run.remembered("alarm", "unverified"))
        for name, doubt in {one["name"]: one for one in logged if one["event"] == "unverified"}.items():
            if doubt["last_failure"] is not None:
                self.grouping.unverified[name] = boot_of(doubt["last_failure"], doubt)
                self._doubted[name] = doubt["wall"]
        for name, event in firing.items():
            is_lost = event.get("incident") and event["incident"] not in incidents and name not in self._doubted
            if is_lost:  # only the outbox has outlived a crash
                began_s = boot_of(event.get("began", event["wall"]), event)
                incident = Incident(event["incident"], event["kind"], "", False, began_s, event["boot"])
                incidents[incident.id] = incident
            if incident_of_alarm := incidents.get(event.get("incident", "")):
                incident_of_alarm.firing[name] = event["subject"]
                incident_of_alarm.level |= frozenset(event["level"])
        for incident in incidents.values():
            incident.paged_s = min(incident.paged_s, self._host.now_s())  # the clock may have been ahead
            if not incident.firing and not incident.recovered_s:
                incident.recovered_s[""] = self._host.now_s()
            self.grouping.resume(incident)

    def fire(self, firing: Firing) -> str:
        """Group an alarm that pages; return the id of its incident."""
        now_s = self._host.now_s()
        new_id = incident_id(self._run.watched.label, firing.name, self._host.wall_of(now_s))
        change = self.grouping.fire(firing, new_id, now_s)
        if change.state != "grew":
            self._log(change)
        return change.incident.id

    def clear(self, name: str, recovered_s: float) -> AlarmDetails:
        """Take an alarm that has cleared; return the further fields of its event."""
        incident = self.grouping.incident_of(name)
        subject = incident.firing[name] if incident else ""
        self._doubted.pop(name, None)
        self.grouping.clear(name, recovered_s)
        if incident is None:
            return {}
        if incident.firing.keys() <= self.grouping.unverified.keys():
            self._log(Change(incident, "recovered"))
        began = round(self._host.wall_of(incident.began_s), 3)
        return {"incident": incident.id, "subject": subject, "incident_began": began}

    def doubt(self, name: str, failed_s: float | None) -> None:
        """Note that an alarm fires without data since its last failure, or with None that it has data again."""
        last_failure = None if failed_s is None else round(self._host.wall_of(failed_s), 3)
        self._run.emit("unverified", name=name, last_failure=last_failure)
        if failed_s is None:
            del self.grouping.unverified[name], self._doubted[name]
        else:
            self.grouping.unverified[name], self._doubted[name] = failed_s, self._host.wall_s()
            self._say(f"alarm {name} is unverified: it has had no request since it failed", "yellow")

    def review(self, actions: Sequence[Action], failing: Collection[str], now_s: float) -> list[tuple[str, str]]:
        """Take people's acknowledgements, and end the incidents that are over.

        Returns the unverified alarms that have been acknowledged, which closes them, each with the person's name.
        """
        closed = []
        for action in actions:
            if action.kind == "acknowledge" and action not in self._taken:
                self._taken.add(action)
                closed += [(name, action.who) for name in self._acknowledge(action)]
        for change in self.grouping.tick(failing, now_s):
            self.acknowledged.pop(change.incident.id, None)
            self._log(change)
        return closed

    def acknowledged_alarms(self) -> list[str]:
        return [
            name for incident in self.grouping.open.values() if incident.acknowledged_by for name in incident.firing
        ]

    def _acknowledge(self, action: Action) -> list[str]:
        incident = self.grouping.open.get(action.subject) or self.grouping.incident_of(action.subject)
        if change := self.grouping.acknowledge(action.subject, action.who, action.at - self._host.wall_of(0.0)):
            self._log(change)
        if incident is not None and incident.acknowledged_by:
            self.acknowledged[incident.id] = action.at
        names = incident.firing if incident else [action.subject]
        return [name for name in names if action.at >= self._doubted.get(name, math.inf)]

    def _log(self, change: Change | None) -> None:
        if change is None:
            return
        incident, state = change
        self._run.emit("monitor-incident", **fields_of(incident, state, self._host.wall_of))
        if state in STYLES:
            words = {"began": "has begun", "acknowledged": f"is acknowledged by {incident.acknowledged_by}"}
            self._say(f"incident {incident.id} {words.get(state, f'is {state}')}", STYLES[state])
