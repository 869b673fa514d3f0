"""Writes a deck of incidents as ordinary playbooks, with their target file and a runbook."""

from __future__ import annotations

import os
from collections.abc import Iterator

from blackstart._shared.documents.variables import escape
from blackstart._shared.phrases import capitalised
from chaos.audit.copy.project import Project
from chaos.audit.model.layout import Layout, Traffic, role_of
from chaos.audit.planning import playbooks
from chaos.audit.planning.series import BASELINE
from chaos.drills.deck import DeckMaker, Document, Incident
from chaos.machines.docker.compose import compose_command
from loadgen.journey.file import parse
from loadgen.urls import routes_of
from reports.judges.harm.work import work_route

TARGETS, RUNBOOK = "targets.yaml", "runbook.md"
ROUTE_RATE = 3.0
"""Requests a second for each route and journey, at most. Every write of the drill is read again at its end."""
FILLING_RATE = 10.0
"""A store meets its full disk only once it has used up the space that it had reserved."""
JOURNEY_USERS = 8
TIMEOUT_S = 5.0
EARLIEST, LATEST, LIMIT, WELL_FOR = "${EARLIEST:-20s}", "${LATEST:-90s}", "${LIMIT:-10m}", "${WELL_FOR:-30s}"
DISTRACTION = {"name": "TEAM_CONTACT", "value": "on-call"}


def deck_files(project: Project, layout: Layout, bad_release: Document | None) -> Iterator[tuple[str, str]]:
    """Each file's name and text; none without a load that is made of requests."""
    traffic = layout.traffic
    if not (traffic.urls or traffic.journeys):
        return
    maker = DeckMaker(project, layout, bad_release)
    yield TARGETS, _target_file(layout)
    yield RUNBOOK, _runbook(project, layout)
    for incident in maker.incidents():
        text = playbooks.as_yaml(_playbook(incident, project, layout, maker.application))
        for variable in (EARLIEST, LATEST, LIMIT, WELL_FOR):  # all other text stays as it is
            text = text.replace(escape(variable), variable)
        yield f"{incident.name}.yaml", text
    yield from traffic.journeys.items()


def _target_file(layout: Layout) -> str:
    # As for the alerts' experiments, so that the timeline has the project's alerts.
    document = playbooks.target_file(BASELINE._replace(alerts=True), layout, TIMEOUT_S)
    head = f"# The private copy of the drills in this directory.\ncompose: ${{{playbooks.PROJECT_VARIABLE}}}\n"
    return head + playbooks.as_yaml(document)


def _playbook(incident: Incident, project: Project, layout: Layout, application: str) -> Document:
    traffic = layout.traffic
    routes = len(traffic.urls) + len(traffic.signed_in) + len(traffic.journeys)
    rate_max = FILLING_RATE if incident.action["action"] == "disk-full" else ROUTE_RATE
    load = {"rate": round(min(rate_max, layout.route_rate) * routes, 1), "users": JOURNEY_USERS}
    drill: Document = {
        "briefing": f"You are on call for {project.name}.",
        "runbook": RUNBOOK,
        "activities": _activities(traffic),
        "difficulty": incident.difficulty,
        "hints": list(incident.hints),
        "solution": incident.solution,
    }
    if application:  # in every drill, or the history would tell in the lobby which were not drawn
        drill["distraction"] = {"service": application, **DISTRACTION}
    document: Document = {"title": capitalised(incident.cause, layout.services), "load": load}
    if incident.service:
        document["targets"] = {"victim": {"select": f"role={role_of(incident.service)}"}}
    return document | {
        "method": [_action(incident)],
        "drill": {"well-for": WELL_FOR, **drill},
        "expect": {"response": {"acknowledged": "3m", "cause": "8m"}},
        "safety": {"budget": {"az": sum(one.replicas for one in layout.services.values())}, "max-duration": "20m"},
        "report": {"before": "8s", "after": "3s"},
    }


def _activities(traffic: Traffic) -> dict[str, str]:
    """First guesses, from the names of the journeys' files."""
    activities = {}
    for route in routes_of([*traffic.urls, *traffic.signed_in]):
        path = route.removeprefix("GET ")
        activities[route] = "opening the home page" if path == "/" else f"opening {path}"
    for file_name, text in traffic.journeys.items():
        journey = parse(text, file_name, os.environ).journey
        name = file_name.partition(".")[0]
        things = "data" if name == "journey" else name
        activities[journey.read.label] = f"looking up {things}"
        activities[journey.write_label] = f"saving {things}"
        if journey.read.within:
            activities[work_route(journey.write_label)] = f"processing {things}"
    return activities


def _action(incident: Incident) -> Document:
    fault = {"name": incident.cause[:100], **incident.action, "until": "mitigated", "for": LIMIT}
    if not incident.service:  # a surge, which no 'one-of' can draw
        return fault | {"at": EARLIEST}
    draw = {"action": "one-of", "at": EARLIEST, "latest": LATEST}
    return draw | {"faults": [fault | {"targets": "victim"}]}


def _runbook(project: Project, layout: Layout) -> str:
    lines = [f"# Runbook of {project.name}", "", "Replace this with your team's own runbook.", ""]
    lines += [f"- {caller} calls {name}." for caller, name in sorted(layout.links)]
    for name, service in layout.services.items():
        if service.store is not None and service.store.data:
            lines.append(f"- {name} ({service.store.kind}) keeps its data in {service.store.data}.")
    compose = "docker-compose" if compose_command() == ("docker-compose",) else "docker compose"
    commands = [f"{compose} ps -a", f"{compose} logs --tail=20 SERVICE", "ls -l history"]
    return "\n".join([*lines, "", "To look around:", "", *(f"    {command}" for command in commands), ""])
