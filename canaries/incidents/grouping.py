"""Decides to which incident an alarm belongs, when that gets worse, and when it is over. Pure; times are of one clock.

Alarms that a silence or maintenance holds back never get here. An alarm that joins an incident is still told, so a
mistake in grouping costs a page its loudness, and never its subject.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import Final, NamedTuple

from canaries.incidents.incident import Firing, Incident, has_ended, pages_again
from reports.rundir.vocabulary.alarms import IncidentChange

TOGETHER_S: Final = 120.0
"""Alarms whose first failures lie so close together are of one outage."""
TRAILING_S: Final = 1800.0
"""While a whole service is down, each of its rare routes begins to fail only with its next request."""


class Change(NamedTuple):
    """What has just happened to an incident."""

    incident: Incident
    state: IncidentChange


class Grouping:
    """The incidents that are not over. Each is over ``calm_s`` after its end."""

    def __init__(self, calm_s: float) -> None:
        self.open: dict[str, Incident] = {}
        """By id, the oldest first."""
        self.unverified: dict[str, float] = {}
        """The last failure of each alarm that fires without data."""
        self._calm_s = calm_s
        self._ids: dict[str, str] = {}
        """The incident of each alarm that fires."""

    def incident_of(self, alarm: str) -> Incident | None:
        return self.open.get(self._ids.get(alarm, ""))

    def resume(self, incident: Incident) -> None:
        """Go on with an incident from before a restart."""
        self.open[incident.id] = incident
        self._ids.update(dict.fromkeys(incident.firing, incident.id))

    def fire(self, alarm: Firing, new_id: str, now_s: float) -> Change:
        """Take an alarm that fires. ``new_id`` is for a new incident."""
        fitting = [one for one in reversed(self.open.values()) if self._belongs(alarm, one, now_s)]
        if alarm.is_slow_route:  # one that had errors, and is now slow with all others, has no relapse
            fitting = [one for one in fitting if "customers" not in one.level or not self._has_ended(one)] or fitting
        incident = min(fitting, key=lambda one: not self._has_subject(one, alarm), default=None)
        state: IncidentChange = "grew"
        if incident is None:
            state = "began"
            incident = Incident(new_id, alarm.kind, alarm.service, alarm.is_practice, alarm.began_s, now_s)
        elif pages_again(alarm.kind, alarm.level, incident.level):
            state = "worse"
            incident.paged_s, incident.acknowledged_by = now_s, ""
        if _are_together(alarm, incident):
            incident.began_s = min(incident.began_s, alarm.began_s)
        if alarm.subject in incident.recovered_s:
            incident.relapsed_s = max(incident.relapsed_s, alarm.began_s)
        incident.service = incident.service or alarm.service
        incident.level |= alarm.level
        incident.firing[alarm.name] = alarm.subject
        self.open[incident.id], self._ids[alarm.name] = incident, incident.id
        return Change(incident, state)

    def _belongs(self, alarm: Firing, incident: Incident, now_s: float) -> bool:
        if (alarm.kind, alarm.is_practice) != (incident.kind, incident.is_practice):
            return False
        if alarm.service and incident.service and alarm.service != incident.service:
            return False
        if alarm.kind in ("job", "data"):
            return self._has_subject(incident, alarm)
        if _are_together(alarm, incident) or self._has_subject(incident, alarm):
            return True
        if abs(alarm.began_s - incident.relapsed_s) <= TOGETHER_S:
            return True
        if "whole" not in incident.level:
            return False
        if incident.ended_s is None:
            return now_s - incident.paged_s <= TRAILING_S
        return "whole" in alarm.level and self._is_relapse(incident, incident.ended_s, alarm.began_s)

    def _has_subject(self, incident: Incident, alarm: Firing) -> bool:
        subject, recovered_s = alarm.subject, incident.recovered_s.get(alarm.subject)
        if recovered_s is not None and self._is_relapse(incident, recovered_s, alarm.began_s):
            return True
        if subject not in incident.firing.values():
            return False
        return any(own == subject and name not in self.unverified for name, own in incident.firing.items())

    def _is_relapse(self, incident: Incident, recovered_s: float, began_s: float) -> bool:
        """An incident that has ended is still open only because it is too early to call it over."""
        return began_s - recovered_s < self._calm_s or self._has_ended(incident)

    def _has_ended(self, incident: Incident) -> bool:
        return has_ended(incident.firing, self.unverified, incident.ended_s)

    def clear(self, name: str, recovered_s: float) -> None:
        """Take an alarm that has cleared."""
        incident = self.incident_of(name)
        self._ids.pop(name, None)
        self.unverified.pop(name, None)
        if incident is not None:
            subject = incident.firing.pop(name)
            incident.recovered_s[subject] = max(recovered_s, incident.recovered_s.get(subject, recovered_s))

    def acknowledge(self, what: str, who: str, at_s: float) -> Change | None:
        """Take a person's word for an incident, or for one of its alarms; None if that changes nothing."""
        incident = self.open.get(what) or self.incident_of(what)
        if incident is None or incident.acknowledged_by or at_s < incident.paged_s:
            return None
        incident.acknowledged_by = who
        return Change(incident, "acknowledged")

    def tick(self, failing: Collection[str], now_s: float) -> list[Change]:
        """End the incidents that are over. One waits while a subject of it is ``failing``, though without alarm."""
        calm = [incident for incident in self.open.values() if self._is_calm(incident, now_s)]
        over = [incident for incident in calm if not any(subject in failing for subject in incident.subjects)]
        return [Change(self.open.pop(incident.id), "over") for incident in over]

    def _is_calm(self, incident: Incident, now_s: float) -> bool:
        ended_s = incident.ended_s
        return ended_s is not None and now_s - ended_s >= self._calm_s and self._has_ended(incident)


def _are_together(alarm: Firing, incident: Incident) -> bool:
    return abs(alarm.began_s - incident.began_s) <= TOGETHER_S
