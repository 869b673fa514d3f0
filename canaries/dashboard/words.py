"""Helpers shared by the dashboard's panels: kind of run, staleness, and formatting of times and shares. Pure."""

from __future__ import annotations

import math
import time
from dataclasses import dataclass
from typing import Final

from blackstart._shared.phrases import ago, span
from canaries.alarms.evaluation import ZONE
from canaries.dashboard.state import PageState
from reports.judges.words import wording
from reports.render import charts
from reports.render.picture.state import ShownFault

STALE_S: Final = 15.0
"""A run without a heartbeat for this long is stale."""
PATIENCE_S: Final = {"deploy": 300.0, "verify": 120.0, "tear-down": 120.0, "report": 120.0}
"""Longer staleness limits for phases that log little."""
HOUR_S: Final = 3600.0
DAY_S: Final = 86400.0


@dataclass(frozen=True, slots=True)
class FileSigns:
    """Freshness and readability of a run's files."""

    now_s: float
    age_s: float | None
    alive: bool
    unreadable: int
    abortable: bool = False
    unrecorded_s: float | None = None
    """For how long canaries that still run have been unable to write."""


def silence(state: PageState, seen: FileSigns) -> float | None:
    """Seconds since a stale or ended run's last heartbeat; None if it is live or has a verdict."""
    if state.verdict is not None or seen.age_s is None:
        return None
    patience = max(STALE_S, PATIENCE_S.get(state.phase, 0.0))
    return seen.age_s if state.ended or seen.age_s > patience else seen.unrecorded_s


def kind_of(state: PageState) -> str:
    return "canaries" if state.plan is not None and "canaries" in state.plan.tags else "game day"


def each_of(state: PageState) -> str:
    """The dashboard's word for what is probed: "zone", unless the canaries watch endpoints of unrelated databases."""
    return ZONE if state.plan is None else str(state.plan.extra.get("each", ZONE))


def is_monitor(state: PageState) -> bool:
    """Whether the run is of canaries that were left running, at endpoints or in a cluster."""
    return kind_of(state) == "canaries" or each_of(state) != ZONE


def over(state: PageState) -> bool:
    """Whether the run has ended or has a verdict."""
    return state.verdict is not None or bool(state.ended)


def has_load_ended(state: PageState) -> bool:
    return over(state) or "quiesce" in state.phases_begun


def zones_of(state: PageState) -> list[str]:
    """All zones that the plan or a probe names."""
    if state.catalog.endpoints and each_of(state) != ZONE:  # probes also name endpoints that have been removed
        return sorted(entry.name for entry in state.catalog.endpoints)
    zones = {node.az for node in state.plan.nodes} if state.plan else set()
    if state.plan is not None and each_of(state) != ZONE:
        zones.update(str(name) for name in state.plan.extra.get("endpoints", ()))
    zones.update(state.urls)
    return sorted(filter(None, zones))


def clock(t: float) -> str:
    """Format seconds since the run began as a duration, rounded to whole seconds."""
    return span(math.floor(t + 0.5))


def moment_of(state: PageState, t: float, now_s: float) -> str:
    """Format an event's time: as elapsed time in a game day, as wall-clock time for long-running canaries."""
    if kind_of(state) != "canaries" or state.zero_wall is None:
        return clock(t)
    day = time.strftime("%a %d %b ", time.localtime(state.zero_wall + t)) if now_s - t > DAY_S / 2 else ""
    return day + charts.wall_clock(state.zero_wall + t)


def local_time(wall: float, now: float, pattern: str = "%H:%M:%S") -> str:
    """Format a Unix time as local time, with its date unless that is the date of ``now``."""
    moment = time.localtime(wall)
    if moment[:3] != time.localtime(now)[:3]:
        pattern = f"%d %b {pattern}"
    return time.strftime(pattern, moment)


def since(began: float, now: float) -> str:
    return f"{local_time(began, now)} ({ago(max(0.0, now - began))})"


def sentence(text: str) -> str:
    return f"{text[:1].upper()}{text[1:]}."


def place(state: PageState, fault: ShownFault) -> str:
    if state.plan is None:
        return wording.place(fault.targets, ())
    return wording.place_in(state.plan, fault.targets)
