"""The live page's panel of a drill: its briefing and its shared timeline. Pure."""

from __future__ import annotations

from typing import Any, Final

from canaries.dashboard.state import PageState
from reports.drill.steps import STEPS, awaited
from reports.drill.timeline import zone_at
from reports.phrases import span

ROWS_MAX: Final = 200


def drill(state: PageState) -> dict[str, Any] | None:
    if state.plan is None or not state.is_drill:
        return None
    settings = state.plan.extra["drill"]
    rows = sorted(state.shared_timeline, key=lambda row: row.wall, reverse=True)[:ROWS_MAX]
    return {
        "briefing": settings["briefing"],
        "description": state.plan.description,
        "well_for": span(settings["well_for"]),
        "zone": zone_at(state.zero_wall or 0.0),
        "timeline": [row._asdict() | {"clock": row.clock} for row in rows],
        "awaited": awaited(state.harmed_routes, state.unknown_routes),
        "times": _times(state),
    }


def _times(state: PageState) -> list[tuple[str, str]]:
    if state.verdict is None or state.verdict.incident is None:
        return []
    took = {step.title: step.took_s(state.verdict.incident) for step in STEPS}
    return [(title, "–" if took_s is None else span(took_s)) for title, took_s in took.items()]
