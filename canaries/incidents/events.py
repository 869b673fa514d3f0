"""Incidents as the events of a run have them, in Unix seconds, and back. Pure."""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterable
from datetime import UTC, datetime

from canaries.incidents.grouping import Grouping
from canaries.incidents.incident import Firing, Incident, level_of
from reports.rundir import Event
from reports.rundir.vocabulary import Times
from reports.rundir.vocabulary.alarms import AlarmDetails, IncidentChange, IncidentKind, MonitorIncidentEvent


def incident_id(watched: str, alarm: str, wall: float) -> str:
    """Such as ``20270314-4f9a2c``: short enough to say, and unlike that of any other monitor."""
    digest = hashlib.sha256(f"{watched} {alarm} {wall}".encode(errors="replace")).hexdigest()
    return f"{datetime.fromtimestamp(wall, UTC):%Y%m%d}-{digest[:6]}"


def fields_of_firing(firing: Firing) -> AlarmDetails:
    return {"kind": firing.kind, "subject": firing.subject, "level": sorted(firing.level)}


def fields_of(incident: Incident, state: IncidentChange, wall_of: Callable[[float], float]) -> MonitorIncidentEvent:
    return {
        "state": state,
        "name": incident.id,
        "kind": incident.kind,
        "service": incident.service,
        "is_practice": incident.is_practice,
        "level": sorted(incident.level),
        "began": round(wall_of(incident.began_s), 3),
        "paged": round(wall_of(incident.paged_s), 3),
        "recovered": {subject: round(wall_of(at_s), 3) for subject, at_s in incident.recovered_s.items()},
        "acknowledged_by": incident.acknowledged_by,
    }


class GameDayIncidents:
    """Groups the alarms of a game day. Each incident ends with its last alarm."""

    def __init__(self, watched: str) -> None:
        self._watched = watched
        self._grouping = Grouping(calm_s=0.0)

    def grouped(self, event: Event) -> Event:
        """An event of the run, with the further fields of an alarm that fires."""
        if event["event"] != "alarm":
            return event
        name, now = event["name"], event["wall"]
        if event["state"] == "cleared":
            self._grouping.clear(name, now)
            self._grouping.tick((), now)
            return event
        kind: IncidentKind = "monitor" if name.startswith("blackstart-") else "outage"
        level = level_of("critical", hurts_customers="source" in event)
        firing = Firing(name, kind, f"zone {event['az']}" if event.get("az") else name, "", level, now)
        incident, _ = self._grouping.fire(firing, incident_id(self._watched, name, now), now)
        return {**event, **fields_of_firing(firing), "incident": incident.id}


def boot_of(wall: float, event: Times) -> float:
    """A time that an event names, on the boot clock. The wall clock may have been set since."""
    return float(wall - event["wall"] + event["boot"])


def incidents_in(events: Iterable[Event]) -> dict[str, Incident]:
    """Those that are not over after some events of alarms and incidents, by id. Their ``firing`` is left empty."""
    incidents: dict[str, Incident] = {}
    for event in events:
        if event["event"] == "monitor-incident" and event["state"] == "over":
            incidents.pop(event["name"], None)
        elif event["event"] == "monitor-incident":
            incidents[event["name"]] = _incident_of(event)
        elif event["event"] == "alarm" and event.get("state") == "cleared" and event.get("incident") in incidents:
            recovered_s = boot_of(event.get("ended", event["wall"]), event)
            incidents[event["incident"]].recovered_s[event["subject"]] = recovered_s
    return incidents


def _incident_of(event: MonitorIncidentEvent) -> Incident:
    return Incident(
        event["name"],
        event["kind"],
        event["service"],
        event["is_practice"],
        boot_of(event["began"], event),
        boot_of(event["paged"], event),
        frozenset(event["level"]),
        recovered_s={subject: boot_of(wall, event) for subject, wall in event["recovered"].items()},
        acknowledged_by=event["acknowledged_by"],
    )
