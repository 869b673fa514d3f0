"""Formats a run's state as data for the dashboard's templates. Pure: the caller supplies the time."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from typing import Any, Final

from msgspec import to_builtins

from canaries.alarms.availability import Window
from canaries.alarms.evaluation import ZONE
from canaries.dashboard.agenda import coming, fault_row, last_faults, phases
from canaries.dashboard.alarms import alarms, history
from canaries.dashboard.banner import banner
from canaries.dashboard.budgets import budget_rows, source_rows
from canaries.dashboard.drill import drill
from canaries.dashboard.endpoints.customers import objective_lines, source_lines
from canaries.dashboard.endpoints.places import opinions, places_panel
from canaries.dashboard.endpoints.team import action_lines, actions_on
from canaries.dashboard.endpoints.tiles import EndpointsView
from canaries.dashboard.heat import heat
from canaries.dashboard.own_system import own_system
from canaries.dashboard.recent import Lately, lately_of
from canaries.dashboard.seconds import percentile_of
from canaries.dashboard.state import PageState
from canaries.dashboard.words import (
    FileSigns,
    clock,
    each_of,
    has_load_ended,
    kind_of,
    moment_of,
    over,
    sentence,
    silence,
    zones_of,
)
from canaries.dashboard.zones import most_troubled, zone
from canaries.dynamodb.plan import PROBE_NAMES
from reports.metrics import percentile
from reports.phrases import ago, counted, span
from reports.render.picture.shares import milliseconds, shown, tone_of
from reports.render.picture.zones import Picture
from reports.rundir import Verdict

__all__ = ["FileSigns", "endpoint_page", "monitor_page", "page"]

LOG_ROWS: Final = 9
NAMED_IN_TITLE_MAX: Final = 3


def page(state: PageState, seen: FileSigns) -> dict[str, Any]:
    """Build ``state.json``. For a game day or a cluster, it is also the template context, without the charts."""
    silent_s, now_s = silence(state, seen), seen.now_s
    watched = silent_s is None
    judged = _is_judged(state, seen)
    lately, zones = lately_of(state, seen), zones_of(state)
    cards = most_troubled(state, zones, lately)
    picture = Picture(state, lately.probes, now_s, watched=watched)
    endpoints = None
    listing: dict[str, Any] = {"endpoints": [], "problems": [], "quiet": []}
    if each_of(state) != ZONE:
        endpoints = EndpointsView(state, lately, now_s, watched=judged)
        listing = {"endpoints": endpoints.sorted_tiles(), "problems": endpoints.problems, "quiet": endpoints.quiet}
    return {
        **_frame(state, seen, lately, endpoints),
        **to_builtins(listing),
        "places": to_builtins(state.places.places) if state.places and judged else [],
        "actions": [action._asdict() for action in state.actions],
        "own": own_system(state, now_s, is_live=watched and not has_load_ended(state)),
        "drill": drill(state, now_s),
        "phases": phases(state),
        "coming": coming(state, now_s) if watched else [],
        "zones": [zone(state, picture.zone(az), lately, now_s, watched=watched) for az in cards],
        "not_shown": len(zones) - len(cards),
        "heat": heat(state, lately, cards),
        "loaded": any(second.sent or second.skipped for second in state.seconds.values()),
        "regional": [to_builtins(picture.node(node)) for node in state.nodes if not node.az],
        "alarms": alarms(state, now_s, watched=judged) if state.probes or state.alarms else [],
        "releases": releases(state),
        "budgets": budget_rows(state),
        "budgets_in_all": len(state.budgets),
        "partitions": state.partitions if watched and not over(state) else None,
        "sources": source_rows(state),
        "faults": [fault_row(state, fault, now_s, watched=watched) for fault in last_faults(state)],
        "matrix": matrix(lately.window, zones) if each_of(state) == ZONE else [],
        "load": load(state, now_s) if watched and not over(state) else None,
        "over": over(state),
        "judged": judged,
        "redundancy": redundancy(state, now_s),
        "checks": [] if state.verdict is None else checks(state.verdict),
    }


def _frame(state: PageState, seen: FileSigns, lately: Lately, endpoints: EndpointsView | None) -> dict[str, Any]:
    """What the pages of all kinds of run show."""
    silent_s, now_s = silence(state, seen), seen.now_s
    judged = _is_judged(state, seen)
    return {
        "is_drill": state.is_drill,
        "is_secret": state.is_secret,
        "run": state.name,
        "title": title_of(state),
        "each": each_of(state),
        "kind": kind_of(state),
        "facts": facts_of(state),
        "clock": clock(now_s),
        "banner": banner(state, seen, lately, endpoints),
        "abortable": seen.abortable,
        "history": history(state, now_s, watched=judged),
        "warnings": [sentence(text) for text in state.warnings],
        "unreached": dict(state.unreached),
        "operations": operations(lately),
        "silent": "" if silent_s is None else ago(silent_s),
        "lately": lately.said,
        "log": [(moment_of(state, t, now_s), kind, text) for t, kind, text in last_words(state)],
        "unreadable": counted(seen.unreadable, "line") if seen.unreadable else "",
        "firing": [alarm.name for alarm in state.firing()],
    }


def _is_judged(state: PageState, seen: FileSigns) -> bool:
    """Whether alarms are being evaluated, so that the page may speak of the present."""
    return silence(state, seen) is None and not state.canaries_ended


def monitor_page(state: PageState, seen: FileSigns) -> dict[str, Any]:
    """Build the template context for canaries at endpoints, without their rows."""
    lately, judged = lately_of(state, seen), _is_judged(state, seen)
    endpoints = EndpointsView(state, lately, seen.now_s, watched=judged)
    places = None
    if state.places is not None and judged:
        titles = {name: tile.title for name, tile in endpoints.tiles.items()}
        places = places_panel(state.places, titles, endpoints.now)
    objectives, more_objectives = objective_lines(state)
    return {
        **_frame(state, seen, lately, endpoints),
        "tiles": endpoints.sorted_tiles(),
        "problems": endpoints.problems,
        "quiet": endpoints.quiet,
        "places": places,
        "sources": source_lines(state) if judged else [],
        "objectives": objectives,
        "more_objectives": more_objectives,
        "actions": action_lines(state.actions, endpoints.now),
        "public": _public(state),
    }


def _public(state: PageState) -> set[str]:
    return {entry.name for entry in state.catalog.endpoints if entry.public}


def endpoint_page(state: PageState, seen: FileSigns, name: str) -> dict[str, Any]:
    """Build the template context for the present state of one endpoint."""
    silent_s, lately = silence(state, seen), lately_of(state, seen)
    watched = _is_judged(state, seen)
    endpoints = EndpointsView(state, lately, seen.now_s, watched=watched)
    picture = Picture(state, lately.probes, seen.now_s, watched=watched)
    tile = endpoints.tiles[name]
    places = []
    if state.places is not None and watched:
        places = opinions(state.places, name, endpoints.now)
    return {
        "run": state.name,
        "monitor": title_of(state),
        "tile": tile,
        "places": places,
        "actions": action_lines(actions_on(state, tile), endpoints.now),
        "public": _public(state),
        "zone": zone(state, picture.zone(name), lately, seen.now_s, watched=watched),
        "problems": endpoints.problems_of([alarm for alarm in endpoints.alarms if alarm.az == name]),
        "quiet": [period for period in endpoints.quiet if name in period["endpoints"]],
        "silent": "" if silent_s is None else ago(silent_s),
    }


def releases(state: PageState) -> str:
    """Describe the last deployment's progress, and how many nodes run each release."""
    runs = Counter(state.deployed.runs.values())
    where = ", ".join(f"{release} on {counted(count, 'node')}" for release, count in runs.items())
    return f"{sentence(state.deployed.text)} Releases: {where}." if runs else ""


def title_of(state: PageState) -> str:
    if state.plan is None:
        return state.name
    if each_of(state) != ZONE:
        if name := state.plan.extra.get("name"):
            return str(name)
        if (count := len(zones_of(state))) > NAMED_IN_TITLE_MAX:
            return f"Canaries at {counted(count, 'endpoint')}"
    return state.plan.title or state.plan.playbook


def facts_of(state: PageState) -> list[str]:
    """Short phrases that identify the run: name, runtime, seed, seeded bug and cluster."""
    plan = state.plan
    if plan is None:
        return [state.name]
    facts = [] if state.is_secret else [state.name]
    if plan.on_copy:
        facts.append("on a private copy of your system")
    elif state.is_of_own_system:
        facts.append("on your system")
    elif plan.runtime:
        facts.append(f"on {plan.runtime}")
    if kind_of(state) == "game day" and not state.is_secret:
        facts.append(f"seed {plan.seed}")
    if plan.plant:
        facts.append(f"seeded bug: {plan.plant}")
    if state.cluster and each_of(state) == ZONE and not state.is_of_own_system:
        facts.append(f"cluster {state.cluster}")
    return facts


def last_words(state: PageState) -> list[tuple[float, str, str]]:
    """The most recent entries of the run's event log, newest first."""
    return list(state.log)[: -LOG_ROWS - 1 : -1]


def matrix(window: Window, zones: Sequence[str]) -> list[dict[str, Any]]:
    """Availability by canary and router."""
    seen = {who: [window.through(who, az) for az in zones] for who in zones}
    return [
        {"canary": who, "cells": [(shown(share), tone_of(share)) for share in shares]} for who, shares in seen.items()
    ]


def operations(lately: Lately) -> list[dict[str, Any]]:
    """Availability and latency by operation, as the canaries of all zones saw it lately."""
    rows = []
    for op, name in PROBE_NAMES.items():
        own = [second.operations[op] for second in lately.seconds if op in second.operations]
        if not own:
            continue
        times = sorted(ms for count in own for ms in count.times_ms)
        share = len(times) / sum(count.sent for count in own)
        rows.append(
            {
                "name": name,
                "share": shown(share),
                "tone": tone_of(share),
                "p50": milliseconds(percentile(times, 0.5)),
                "p99": milliseconds(percentile(times, 0.99)),
            }
        )
    return rows


def load(state: PageState, now_s: float) -> dict[str, str] | None:
    """Formatted load rates and p99 latency over the last few complete seconds; None without load."""
    seconds = [second for number in range(int(now_s) - 6, int(now_s) - 1) if (second := state.seconds.get(number))]
    seconds = [second for second in seconds if second.sent or second.skipped]
    if not seconds:
        return None
    count = len(seconds)
    return {
        "good": f"{sum(s.good for s in seconds) / count:,.0f}",
        "seconds": span(count),
        "offered": f"{sum(s.sent + s.skipped for s in seconds) / count:,.0f}",
        "bad": f"{sum(s.failed + s.unknown for s in seconds) / count:,.0f}",
        "skipped": f"{sum(s.skipped for s in seconds) / count:,.0f}",
        "p99": milliseconds(percentile_of(seconds, 0.99)),
    }


def redundancy(state: PageState, now_s: float) -> dict[str, Any] | None:
    """Panel data on how many replication groups are fully replicated, and since when; None if unknown."""
    if not state.redundancy or not state.redundancy[-1][1]:
        return None
    since, groups, below = state.redundancy[-1]
    return {
        "full": f"{groups - below} of {groups}",
        "whole": below == 0,
        "since": span(now_s - since),
    }


def checks(verdict: Verdict) -> list[dict[str, str]]:
    return [
        {"name": check.name.replace("_", " "), "result": check.result, "why": check.why} for check in verdict.checks
    ]
