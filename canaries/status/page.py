"""Writes the public status page, which shows customers the health of the watched endpoints.

Of the user's words, the template gets only titles, groups and the texts of notes, so it can leak no others.
"""

from __future__ import annotations

import math
import sqlite3
import time
from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from operator import attrgetter, itemgetter
from pathlib import Path
from typing import Any, Final, NamedTuple

from jinja2 import Environment, FileSystemLoader, StrictUndefined

from canaries.alarms.watchdog import SILENT
from canaries.history.actions import Action, read_actions
from canaries.history.catalog import Catalog, Entry
from canaries.history.incidents import Incident, read_incidents
from canaries.history.series import KEPT_S, Uptime
from canaries.history.uptime import DAY_S, DAYS, UptimeByPeriod
from canaries.status.files import publish, publish_page
from canaries.status.notes import SHOWN_S, standing_notes
from reports.phrases import percent, shortened, span

TEMPLATES: Final = Path(__file__).parent / "templates"
HEADLINES: Final = {
    "outage": "There is an outage",
    "degraded": "Some services are degraded",
    "unknown": "The state of some services is unknown",
    "maintenance": "Maintenance is under way",
    "operational": "All services are operational",
}
"""By state, the worst first."""
INCIDENTS_MAX: Final = 20
SAME_TIME_S: Final = 60
WATCHED_MIN: Final = 0.9
"""A day of which less was watched says so."""


class Day(NamedTuple):
    """One bar of an endpoint's uptime. It has ``watched_s`` if much of it was not watched."""

    begin: float
    share: float | None
    watched_s: float | None


class Note(NamedTuple):
    """What customers see of a note: not its author."""

    at: float
    text: str


class StatusPage:
    """Writes the public status page of the watched endpoints, as static files in ``directory``.

    ``records`` is the run's directory ``canaries``. For one thread at a time.
    """

    def __init__(self, directory: Path, title: str, records: Path) -> None:
        self._directory = directory
        self._title = title
        self._records = records
        self._uptime = UptimeByPeriod(records / "series.sqlite")
        environment = Environment(
            loader=FileSystemLoader(TEMPLATES), autoescape=True, undefined=StrictUndefined, trim_blocks=True
        )
        environment.filters.update(utc=_utc, percent=percent, shortened=shortened, span=span)
        self._template = environment.get_template("index.html.j2")

    def write(self, catalog: Catalog, firing: Sequence[Incident], answering: Collection[str], now: float) -> None:
        """Replace the page with one for the Unix time ``now``. Raises :class:`OSError`.

        ``answering`` are the endpoints that have lately given a right answer.
        """
        public = [entry for entry in catalog.endpoints if entry.public]
        titles = {entry.name: entry.title for entry in public}
        with suppress(sqlite3.Error):  # an outage must be published even without the series
            self._uptime.catch_up(set(titles), now)
        states = self._states(public, catalog, firing, answering, now)
        incidents = [incident for incident in firing if states.get(incident.endpoint) != "maintenance"]
        incidents += [incident for incident in read_incidents(self._records, since=now - KEPT_S) if incident.cleared]
        incident_rows = _incident_rows(incidents, titles)
        maintenance_rows = _maintenance_rows(catalog, titles, now)
        notes = standing_notes(read_actions(self._records), now)
        loose_notes = _attach(notes, [*incident_rows, *maintenance_rows], now)
        groups = defaultdict(list)
        for entry in public:
            service = {"title": entry.title, "state": states[entry.name], "notes": loose_notes[entry.name]}
            groups[entry.group].append(service | self._days(entry, now))
        worst = _worst(list(states.values()))
        page = self._template.render(
            title=self._title,
            now=now,
            state=worst,
            headline=HEADLINES[worst],
            groups=groups,
            notes=loose_notes[""],
            incidents=incident_rows[:INCIDENTS_MAX],
            maintenance=maintenance_rows,
        )
        # Files of their own, since a web server's content security policy may forbid inline styles and scripts.
        for name in ("status.css", "status.js"):
            publish(self._directory / name, (TEMPLATES / name).read_bytes())
        publish_page(self._directory / "index.html", page.encode(errors="replace"))

    def _states(
        self,
        public: Sequence[Entry],
        catalog: Catalog,
        firing: Sequence[Incident],
        answering: Collection[str],
        now: float,
    ) -> dict[str, str]:
        states = {entry.name: "unknown" for entry in public}
        if any(incident.name == SILENT for incident in firing):
            return states
        for entry in public:
            if entry.name in answering:
                states[entry.name] = "operational"
        for incident in firing:
            if incident.endpoint in states:
                states[incident.endpoint] = _worst([states[incident.endpoint], _state_during(incident)])
        for period in catalog.quiet:
            if period.kind == "maintenance" and period.covers(now):
                states.update(dict.fromkeys(states.keys() & period.endpoints, "maintenance"))
        return states

    def _days(self, entry: Entry, now: float) -> dict[str, Any]:
        today, total, days = int(now // DAY_S), Uptime(), []
        for day in range(today - DAYS + 1, today + 1):
            uptime, begin = self._uptime.of(entry.name, day), day * DAY_S
            total.add(uptime.watched_s, uptime.lost_s)
            # Earlier releases have not kept how long they watched.
            is_timed = begin + DAY_S >= self._uptime.timed_from
            is_partial = is_timed and uptime.watched_s < WATCHED_MIN * min(DAY_S, now - begin)
            days.append(Day(begin, uptime.share, uptime.watched_s if is_partial else None))
        watched_days = [day for day in days if day.share is not None]
        is_thin = watched_days and all(day.watched_s is not None for day in watched_days)
        return {"days": days, "uptime": total.share, "watched_s": total.watched_s if is_thin else None}


def _worst(states: Sequence[str]) -> str:
    return min(states, key=list(HEADLINES).index, default="unknown")


def _state_during(incident: Incident) -> str:
    if incident.topic in ("certificate", "monitor"):  # customers notice neither
        return "operational"
    if incident.topic == "availability" and incident.severity == "critical":
        return "outage"
    return "degraded"


def _incident_rows(incidents: Sequence[Incident], titles: Mapping[str, str]) -> list[dict[str, Any]]:
    """Open incidents, then the newest. Those that overlap, and began and ended in the same minutes, make one row."""
    rows: dict[tuple[bool, float, float, str], list[dict[str, Any]]] = defaultdict(list)
    outages = defaultdict(list)
    for incident in incidents:
        if _state_during(incident) == "outage":
            outages[incident.endpoint].append(incident)
    for incident in sorted(incidents, key=attrgetter("began")):
        state = _state_during(incident)
        if incident.endpoint not in titles or state == "operational":
            continue
        if incident.topic == "latency" and any(_explains(outage, incident) for outage in outages[incident.endpoint]):
            continue
        key = (incident.ended is None, incident.began // SAME_TIME_S, (incident.ended or 0) // SAME_TIME_S, state)
        alike = rows[key]
        if not alike or (alike[-1]["end"] or math.inf) < incident.began:
            alike.append(_row(state, incident.began, incident.ended, {}))
        alike[-1]["titles"][incident.endpoint] = titles[incident.endpoint]
    return [row for key in sorted(rows, reverse=True) for row in reversed(rows[key])]


def _row(state: str, begin: float, end: float | None, titles: dict[str, str]) -> dict[str, Any]:
    """An incident or a maintenance. ``titles`` are by endpoint."""
    return {"state": state, "begin": begin, "end": end, "titles": titles, "notes": []}


def _attach(notes: Sequence[Action], rows: Sequence[dict[str, Any]], now: float) -> dict[str, list[Note]]:
    """Add each note to the row of its endpoint that was open at its time, or else was the latest.

    Returns the recent ones that have no such row, by their subject.
    """
    loose = defaultdict(list)
    for action in notes:
        note = Note(action.at, action.text)
        begun = [row for row in rows if action.subject in row["titles"] and row["begin"] <= note.at]
        still_open = [row for row in begun if row["end"] is None or row["end"] >= note.at]
        if begun:
            latest = max(still_open or begun, key=itemgetter("begin"))
            latest["notes"].append(note)
        elif now - note.at < SHOWN_S:
            loose[action.subject].append(note)
    return loose


def _explains(outage: Incident, slowness: Incident) -> bool:
    """Whether a latency alarm only repeats an outage: a user's rule counts failed requests as slow."""
    begins_with_it = slowness.began >= outage.began - SAME_TIME_S
    if outage.ended is None:
        return begins_with_it and (slowness.ended is None or slowness.ended >= outage.began)
    if slowness.ended is None:  # its windows outlast the outage's alarm
        return begins_with_it and slowness.began <= outage.ended
    return begins_with_it and slowness.ended <= outage.ended + SAME_TIME_S


def _maintenance_rows(catalog: Catalog, titles: Mapping[str, str], now: float) -> list[dict[str, Any]]:
    rows = []
    for period in catalog.quiet:
        affected = {name: titles[name] for name in period.endpoints if name in titles}
        if period.kind == "maintenance" and period.end > now and affected:
            rows.append(_row("maintenance", period.begin, period.end, affected))
    return rows


def _utc(wall: float, pattern: str = "%d %b %Y, %H:%M UTC") -> str:
    return time.strftime(pattern, time.gmtime(wall))
