"""Formats a run's state as data for the dashboard's templates. Pure: the caller supplies the time."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Sequence
from typing import Any, Final

from msgspec import to_builtins

from blackstart._shared.phrases import ago, counted, span
from canaries.alarms.availability import Window
from canaries.alarms.evaluation import ZONE
from canaries.dashboard.agenda import coming, fault_row, last_faults, phases
from canaries.dashboard.alarms import alarms, history
from canaries.dashboard.banner import banner
from canaries.dashboard.budgets import budget_rows, source_rows
from canaries.dashboard.drill import drill
from canaries.dashboard.heat import heat
from canaries.dashboard.monitor.customers import customer_tiles
from canaries.dashboard.monitor.incident import Summary
from canaries.dashboard.monitor.places import opinions, places_panel
from canaries.dashboard.monitor.problems import Problem, problems_of
from canaries.dashboard.monitor.proofs import proven
from canaries.dashboard.monitor.sentences import calm_of
from canaries.dashboard.monitor.team import action_lines, actions_on
from canaries.dashboard.monitor.tiles import TONES, EndpointsView
from canaries.dashboard.own_system import own_system
from canaries.dashboard.recent import Lately, lately_of
from canaries.dashboard.seconds import percentile_of
from canaries.dashboard.state import PageState
from canaries.dashboard.words import (
    FileSigns,
    clock,
    each_of,
    has_load_ended,
    is_monitor,
    kind_of,
    moment_of,
    over,
    sentence,
    silence,
    zones_of,
)
from canaries.dashboard.zones import most_troubled, zone
from canaries.history.incidents import StoredAlarm
from canaries.history.served import Part
from canaries.model.operations import PROBE_NAMES
from canaries.status.notes import standing_states
from reports.judges.metrics import percentile
from reports.render.picture.shares import milliseconds, shown, tone_of
from reports.render.picture.zones import Picture
from reports.rundir import Verdict

__all__ = ["FileSigns", "monitor_page", "page", "row_page"]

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
    problems: list[Problem] = []
    listing: dict[str, Any] = {"endpoints": [], "problems": [], "quiet": []}
    if is_monitor(state):
        endpoints = EndpointsView(state, lately, now_s, watched=judged)
        problems = problems_of(state, endpoints)
        listing = {"endpoints": endpoints.sorted_tiles(), "problems": problems, "quiet": endpoints.quiet}
    return {
        **_frame(state, seen, lately, endpoints, problems),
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
        "verified": state.verified if watched and not over(state) else [],
        "sources": source_rows(state),
        "faults": [fault_row(state, fault, now_s, watched=watched) for fault in last_faults(state)],
        "matrix": matrix(lately.window, zones) if each_of(state) == ZONE else [],
        "load": load(state, now_s) if watched and not over(state) else None,
        "over": over(state),
        "judged": judged,
        "redundancy": redundancy(state, now_s),
        "checks": [] if state.verdict is None else checks(state.verdict),
    }


def _frame(
    state: PageState, seen: FileSigns, lately: Lately, endpoints: EndpointsView | None, problems: Sequence[Problem]
) -> dict[str, Any]:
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
        "banner": banner(state, seen, lately, None if each_of(state) == ZONE else endpoints, problems),
        "is_monitor": is_monitor(state),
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
    """Build the template context for a monitor, without its charts and rows."""
    lately, judged = lately_of(state, seen), _is_judged(state, seen)
    endpoints = EndpointsView(state, lately, seen.now_s, watched=judged)
    places = None
    if state.places is not None and judged:
        titles = {name: tile.title for name, tile in endpoints.tiles.items()}
        places = places_panel(state.places, titles, endpoints.now)
    problems, tiles = problems_of(state, endpoints), [*customer_tiles(state, endpoints), *endpoints.sorted_tiles()]
    tiles.sort(key=lambda tile: (TONES.index(tile.tone), tile.part is None, (tile.part or Part("")).name))
    context = _frame(state, seen, lately, endpoints, problems)
    if context["banner"].tone == "good":
        context["banner"] = context["banner"]._replace(more=calm_of(state, tiles, endpoints.now))
    past = [Summary.of(alarms, state) for alarms in state.past_incidents]
    return {
        **context,
        "now": endpoints.now,
        "clock": time.strftime("%H:%M:%S %Z", time.localtime(endpoints.now)),
        "tiles": tiles,
        "problems": problems,
        "quiet": endpoints.quiet,
        "places": places,
        "past_incidents": [one for one in past if not (judged and one.id in state.open_incidents)],
        "actions": action_lines(state.actions, endpoints.now),
        "public": endpoints.public,
        "proven": proven(state.catalog.alarms, state.proofs, state.rounds, endpoints.now),
        "set_states": list(standing_states(state.actions).values()),
    }


def row_page(state: PageState, seen: FileSigns, subject: str | Part, alarms: Sequence[StoredAlarm]) -> dict[str, Any]:
    """Build the template context for the present state of one row, and its past ``alarms``; empty if there is none."""
    context = monitor_page(state, seen)
    tile = next((tile for tile in context["tiles"] if (tile.part or tile.name) == subject), None)
    if tile is None:
        return {}
    now, watched = context["now"], _is_judged(state, seen)
    context |= {"tile": tile, "past_alarms": alarms, "places": [], "zone": None}
    if isinstance(subject, str):
        lately = lately_of(state, seen)
        card = Picture(state, lately.probes, seen.now_s, watched=watched).zone(subject)
        context["zone"] = zone(state, card, lately, seen.now_s, watched=watched)
        context["places"] = opinions(state.places, subject, now) if state.places is not None and watched else []
    return context | {
        "actions": action_lines(actions_on(state.actions, {tile.name: tile.group}, alarms), now),
        "problems": [one for one in context["problems"] if subject in (*one.endpoints, *one.parts)],
        "quiet": [period for period in context["quiet"] if tile.name in (*period["endpoints"], *period["others"])],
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
