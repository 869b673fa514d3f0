"""Filters what the players of a drill may see while its fault is hidden from them. Pure.

Their page, its data, the terminal and notifications are all fed through these functions. They list what may pass,
so that a new event or field is secret until somebody adds it here.
"""

from __future__ import annotations

from typing import Final

from reports.judges.drill.incident import ENDINGS
from reports.rundir import Event, Plan
from reports.rundir.events import is_a, unchecked
from reports.rundir.vocabulary.drills import IncidentEvent
from reports.rundir.vocabulary.game_days import PhaseEvent, RunEvent

TITLE: Final = "Drill"
NAME: Final = "drill"
"""In place of the playbook's and the run's name."""
PUBLIC_EVENTS: Final = (
    "load",
    "canaries",
    "window",
    "alarm",
    "alerts",
    "alert",
    "restart",
    "step",
    "lobby",
    "deadline",
)
PUBLIC_PHASES: Final = ("deploy", "warm-up", "steady-before", "rollback", "quiesce", "verify", "tear-down", "report")
"""Not those that tell when the fault is due."""
PUBLIC_EXTRAS: Final = ("canaries", "targets", "private_copy")
PUBLIC_SETTINGS: Final = ("well_for", "hidden", "briefing", "runbook", "limit")
"""Of the playbook's ``drill``."""


def is_drill(plan: Plan) -> bool:
    return bool(plan.extra.get("drill"))


def is_hidden(plan: Plan) -> bool:
    return is_drill(plan) and bool(plan.extra["drill"].get("hidden"))


def public_event(event: Event) -> Event | None:
    """As much of an event as players may see."""
    if is_a(event, RunEvent):
        public = ("t", "boot", "wall", "event", "state", "ended", "cluster")
        return unchecked({key: event.get(key) for key in public if key in event})
    if is_a(event, PhaseEvent):
        is_public = event.get("state") == "begin" and event.get("phase") in PUBLIC_PHASES
    elif is_a(event, IncidentEvent):
        is_public = event.get("state") in ENDINGS
    else:
        is_public = event.get("event") in PUBLIC_EVENTS
    return unchecked(dict(event)) if is_public else None


def event_for_terminal(event: Event) -> Event | None:
    """The same, and what the facilitator must learn at once: that the drill does not get going."""
    if is_a(event, IncidentEvent) and event.get("state") in ("harmless", "postponed"):
        return unchecked({key: value for key, value in event.items() if key != "why"})  # which names the target
    return public_event(event)


def public_plan(plan: Plan) -> Plan:
    settings = {key: value for key, value in plan.extra.get("drill", {}).items() if key in PUBLIC_SETTINGS}
    return Plan(
        playbook=NAME,
        title=TITLE,
        runtime=plan.runtime,
        started=plan.started,
        start_boot_s=plan.start_boot_s,
        cluster=plan.cluster,
        nodes=plan.nodes,
        expect={"response": plan.expect.get("response") or {}},
        extra={key: plan.extra[key] for key in PUBLIC_EXTRAS if key in plan.extra} | {"drill": settings},
    )
