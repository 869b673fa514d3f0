"""Explains why one of the user's Prometheus alert rules did not fire during a fault."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from blackstart._shared.phrases import seconds, span
from reports.judges.alerts.selector import selector_of
from reports.judges.alerts.timeline import Rule, Watched

QUERY_CHARACTERS = 160


class Reason(NamedTuple):
    """An explanation of why an alert rule has stayed silent."""

    text: str
    """It follows the rule's name."""
    is_defect: bool = False
    """Whether the rule could not have fired, whatever the harm."""


def why_silent(rule: Rule, watched: Watched, injected_s: float, healed_s: float) -> Reason:
    if error := watched.errors.get(rule.name):
        return Reason(f"its rule cannot be evaluated: {error}" if rule.query else error, is_defect=True)
    if not rule.query:
        return Reason("the monitor saw too little of the fault: look at what it probes, or let the fault last longer")
    series = watched.series.get(rule.name, {})
    for selector, periods in series.items():
        gone_s = _gone_s(periods, injected_s, healed_s)
        if gone_s is not None:
            what = f"{_cut(selector)} had no series from {seconds(gone_s - injected_s)} into the fault"
            return Reason(f"{what}; a service that is gone exports nothing, {_remedy(watched)}", is_defect=True)
    for alert in watched.alerts:
        if alert.name == rule.name and alert.pending_s >= injected_s and alert.has_lapsed(healed_s):
            held = seconds((alert.cleared_s or 0.0) - alert.pending_s)
            return Reason(f"its condition held for only {held} at a time, and its rule waits {span(rule.for_s)}")
    if absent := never_present(rule, watched):
        return Reason(absent)
    if rule.interval_s > healed_s - injected_s:
        return Reason(f"its rule is evaluated only every {span(rule.interval_s)}, and the fault was shorter")
    return Reason(f"its condition never held: {_cut(rule.query)}")


def why_unable(name: str, rules: Sequence[Rule], errors: Mapping[str, str]) -> str:
    """Why a monitor can never fire the alarm that a playbook names; empty if it may."""
    own = [rule for rule in rules if selector_of(name).may_match(rule.name, rule.labels)]
    is_unable = own and all(not rule.query and rule.name in errors for rule in own)
    return errors[own[0].name] if is_unable else ""


def never_present(rule: Rule, watched: Watched) -> str:
    """A sentence if a selector of the rule had no series throughout the run."""
    for selector, periods in watched.series.get(rule.name, {}).items():
        if not periods:
            return f"{_cut(selector)} had no series at any time of the run"
    return ""


def without_data(rule: Rule, watched: Watched) -> str:
    """A sentence if the rule lacked series throughout the run, without which it cannot fire."""
    # What follows an 'unless' only takes away, and one side of an 'or' is enough.
    query = re.split(r"\sunless\s", rule.query, flags=re.IGNORECASE)[0]
    series = watched.series.get(rule.name, {})
    absent = [selector for selector, periods in series.items() if selector in query and not periods]
    has_some = any(periods for selector, periods in series.items() if selector in query)
    if not absent or (has_some and re.search(r"\sor\s", query, re.IGNORECASE)):
        return ""
    return f"{_cut(absent[0])} had no series at any time of the run"


def _remedy(watched: Watched) -> str:
    for rule in watched.rules:
        if re.search(r"\bup\b|\babsent", rule.query):
            return f"which only a rule on absent() or on up == 0 notices, such as your {rule.name}"
    return "so alert on absent() or on up == 0 as well"


def _gone_s(periods: Sequence[Sequence[float]], injected_s: float, healed_s: float) -> float | None:
    """When series that were there at a fault's injection have vanished, if they did before its end."""
    return next((end_s for begin_s, end_s in periods if begin_s <= injected_s <= end_s < healed_s), None)


def _cut(query: str) -> str:
    return query if len(query) <= QUERY_CHARACTERS else f"{query[:QUERY_CHARACTERS]}..."
