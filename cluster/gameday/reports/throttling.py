"""Expectations about throttling, graded from the clients' histories.

Transactions do not count: a history does not say why one was cancelled.
"""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from typing import Any

from reports.rundir import Event, Expectation, Operation
from reports.rundir.events import events_of
from reports.rundir.history import THROTTLES, TRANSACTIONS
from reports.rundir.vocabulary.game_days import PhaseEvent


def grade(
    expect: Mapping[str, Any], load: Sequence[Operation], events: Sequence[Event], start_ns: int, ended: str
) -> list[Expectation]:
    """Grade each ``expect.throttled`` expectation against the load; its times count from the start of the method."""
    began_s = next((e["t"] for e in events_of(PhaseEvent, events) if e.get("phase") == "method"), math.inf)
    return [_grade(promise, load, start_ns + began_s * 1e9, ended) for promise in expect.get("throttled") or ()]


def _grade(promise: Mapping[str, Any], load: Sequence[Operation], began_ns: float, ended: str) -> Expectation:
    table, from_s, until_s = promise["table"], promise["from_"], promise.get("until", math.inf)
    least, most = promise["at_least"], promise["at_most"]
    name = f"throttled ({table}, from {from_s:g} s" + (f" to {until_s:g} s)" if until_s < math.inf else ")")
    bounds = ((f"at least {least * 100:g} %", least > 0), (f"at most {most * 100:g} %", most < 1))
    expected = " and ".join(words for words, given in bounds if given)
    sent = [
        each
        for each in load
        if each.table == table
        and each.op not in TRANSACTIONS
        and from_s <= (each.intended_ns - began_ns) / 1e9 < until_s
    ]
    if not sent:
        why = "nothing was sent to the table in that time"
        return Expectation(name=name, expected=expected, measured="not known", result="unknown", why=why)
    throttled = sum(each.error in THROTTLES for each in sent)
    measured = f"{100 * throttled / len(sent):.1f} % ({throttled} of {len(sent)})"
    if ended != "completed" and max(each.intended_ns for each in load) < began_ns + until_s * 1e9:
        return Expectation(
            name=name, expected=expected, measured=measured, result="unknown", why="the run ended too early"
        )
    if least <= throttled / len(sent) <= most:
        return Expectation(name=name, expected=expected, measured=measured, result="ok")
    why = f"{measured} of the operations were throttled, expected {expected}"
    return Expectation(name=name, expected=expected, measured=measured, result="failed", why=why)
