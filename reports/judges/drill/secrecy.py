"""Filters what the players of a drill may see while its fault is hidden from them. Pure.

Their page, its data, the terminal and notifications are all fed through these functions. They list what may pass,
so that a new event or field is secret until somebody adds it here.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from reports.judges.drill.incident import ENDINGS
from reports.rundir import Plan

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


def public_event(event: Mapping[str, Any]) -> dict[str, Any] | None:
    """As much of an event as players may see."""
    kind, state = event.get("event"), event.get("state")
    if kind == "run":
        return {key: event[key] for key in ("t", "boot", "wall", "event", "state", "ended", "cluster") if key in event}
    if kind == "phase":
        is_public = state == "begin" and event.get("phase") in PUBLIC_PHASES
    elif kind == "incident":
        is_public = state in ENDINGS
    else:
        is_public = kind in PUBLIC_EVENTS
    return dict(event) if is_public else None


def event_for_terminal(event: Mapping[str, Any]) -> dict[str, Any] | None:
    """The same, and what the facilitator must learn at once: that the drill does not get going."""
    if event.get("event") == "incident" and event.get("state") in ("harmless", "postponed"):
        return {key: value for key, value in event.items() if key != "why"}  # which names the target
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
