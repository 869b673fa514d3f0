"""The live page's panel of a drill: its briefing and its shared timeline. Pure."""

from __future__ import annotations

from typing import Any, Final

from blackstart._shared.phrases import listed, span
from canaries.dashboard.state import PageState
from reports.judges.drill.player_steps import RECORDED
from reports.judges.drill.steps import STEPS, awaited, respite
from reports.judges.drill.timeline import zone_at
from reports.rundir import Plan

ROWS_MAX: Final = 200
TASKS: Final = {"acknowledged": "acknowledge", "cause": "name the cause", "mitigated": "mitigate"}


def drill(state: PageState, now_s: float) -> dict[str, Any] | None:
    if state.plan is None or not state.is_drill:
        return None
    settings = state.plan.extra["drill"]
    rows = sorted(state.shared_timeline, key=lambda row: row.wall, reverse=True)[:ROWS_MAX]
    return {
        "briefing": settings["briefing"],
        "is_in_lobby": state.is_in_lobby,
        "rules": _rules(state, state.plan),
        "runbook": settings.get("runbook", ""),
        "time_left": _time_left(state, now_s),
        # The players' plan has none of these three.
        "difficulty": settings.get("difficulty"),
        "hints": settings.get("hints", []),
        "solution": settings.get("solution", []),
        "description": state.plan.description,
        "well_for": span(settings["well_for"]),
        "zone": zone_at(state.zero_wall or 0.0),
        "timeline": [row._asdict() | {"clock": row.clock} for row in rows],
        "awaited": awaited(state.harmed_routes, state.unknown_routes) or respite(state.remains),
        "times": _times(state),
    }


def _rules(state: PageState, plan: Plan) -> list[str]:
    limits = plan.expect.get("response") or {}
    rules = []
    if tasks := [f"{task} within {span(limits[key])}" for key, task in TASKS.items() if limits.get(key)]:
        rules.append(f"From the first harm, {listed(tasks)}.")
    settings = plan.extra["drill"]
    if limit := settings.get("limit"):
        rules.append(f"You have {limit} to repair the fault, from its injection.")
    well_for = span(settings["well_for"])
    rules.append(f"The drill ends once the load has been healthy again for {well_for}, unless a relapse is in sight.")
    rules.append("A repair that loses data fails it.")
    if plan.on_copy:
        rules.append(RECORDED)
    if state.own.left_out:
        rules.append(f"Left out, since they have failed from the start: {listed(state.own.left_out)}.")
    return rules


def _time_left(state: PageState, now_s: float) -> tuple[str, str] | None:
    if state.deadline is None:
        return None
    purpose, until_s = state.deadline
    minutes, seconds = divmod(max(0, round(until_s - now_s)), 60)
    return f"Time left for the {purpose}", f"{minutes}:{seconds:02}"


def _times(state: PageState) -> list[tuple[str, str]]:
    if state.verdict is None or state.verdict.incident is None:
        return []
    took = {step.title: step.took_s(state.verdict.incident) for step in STEPS}
    return [(title, "–" if took_s is None else span(took_s)) for title, took_s in took.items()]
