"""The chart of global admission control: what the routers were asked for and admitted, and who did without GAC."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import groupby
from typing import NamedTuple

from blackstart._shared.phrases import agreeing, listed, percent
from blackstart.system import Chart
from reports.render import lanes
from reports.render.charts import Axis
from reports.render.overview import plot_of
from reports.rundir import Event, FaultRecord, Plan
from reports.rundir.events import events_of
from reports.rundir.vocabulary.database import AdmissionEvent
from reports.rundir.vocabulary.game_days import PhaseEvent


class Admission(NamedTuple):
    heading: str
    timeline: lanes.Timeline


def admission(plan: Plan, faults: Sequence[FaultRecord], events: Sequence[Event], axis: Axis) -> Admission | None:
    """None unless a fault has struck GAC, and the routers were polled."""
    nodes = {node.name for node in plan.nodes if node.role == "gac"}
    struck = [fault for fault in faults if fault.injected_s is not None and nodes.intersection(fault.targets)]
    # The final reads would dwarf the load.
    end_s = next((one["t"] for one in events_of(PhaseEvent, events) if one.get("phase") == "quiesce"), axis.end_s)
    polls = [one for one in events_of(AdmissionEvent, events) if axis.begin_s <= one["t"] <= end_s]
    if not struck or not polls:
        return None
    series = {
        "asked for": [(poll["t"], poll["asked"]) for poll in polls],
        "admitted": [(poll["t"], poll["admitted"]) for poll in polls],
        "throttled": [(poll["t"], max(0.0, poll["asked"] - poll["admitted"])) for poll in polls],
        "admitted without GAC": [(poll["t"], sum(poll["alone"].values())) for poll in polls],
    }
    title = "Capacity units at the routers"
    plot, keys = plot_of(Chart(title, series, "a second"), axis)
    routers = sorted({router for poll in polls for router in poll["alone"]})
    rows = [lanes.Lane(f"{router} on its fallback", bars=_bars(router, polls, axis)) for router in routers]
    shades = [lanes.bar(axis, "shade", fault.injected_s or 0.0, fault.healed_s) for fault in struck]
    timeline = lanes.Timeline([plot, *rows], lanes.ticks(axis), shades, keys, title=title, axis=axis)
    return Admission(_heading(routers, polls), timeline)


def _bars(router: str, polls: Sequence[AdmissionEvent], axis: Axis) -> list[lanes.Bar]:
    spells = [list(spell) for is_alone, spell in groupby(polls, lambda poll: router in poll["alone"]) if is_alone]
    return [lanes.bar(axis, "fault", spell[0]["t"] - 1, spell[-1]["t"]) for spell in spells]


def _heading(routers: Sequence[str], polls: Sequence[AdmissionEvent]) -> str:
    if not routers:
        return "GAC was struck, and no router was seen without it"
    asked, admitted = (sum(poll[name] for poll in polls if poll["alone"]) for name in ("asked", "admitted"))
    meanwhile = f", and {percent(admitted / asked)} of the demand was admitted meanwhile" if asked else ""
    return f"Without GAC, {agreeing(listed(routers), 'was limited')} to an equal share of each table{meanwhile}"
