"""Checks that a history's calls are linearizable, given a function that says what each call does to the state.

The search itself is in :mod:`reports.judges.checkers.search`.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Sequence
from typing import Any

from blackstart.history import Anomaly, Call, GaveUp
from reports.judges.checkers.search import Candidate, Exhausted, StateT, Stuck, find_order

GAVE_UP = "the search gave up: too many operations are concurrent or unanswered; use more keys, or unique values"
READS = frozenset({"read", "get"})


def linearize(
    calls: Sequence[Call],
    initial: StateT,
    apply: Callable[[StateT, Call], StateT | None],
    budget: int,
    *,
    few_states: bool = False,
) -> list[Anomaly]:
    """Search for a linearization. ``apply`` returns the state after a call, or None if the call is impossible."""

    def step(state: StateT, candidate: Candidate) -> StateT | None:
        return apply(state, calls[candidate.number])

    return anomalies_of(find_order(*candidates(calls), initial, step, budget, few_states=few_states), calls)


def candidates(calls: Sequence[Call]) -> tuple[list[Candidate], list[list[Candidate]]]:
    """The calls that happened, and those that may have, in groups of equal effect."""
    certain = []
    optional: dict[Hashable, list[Candidate]] = {}
    for number, call in enumerate(calls):
        candidate = Candidate(number, call.invoked_ns, call.ended_ns, call.f in READS or call.mismatch)
        if call.outcome == "ok" or call.mismatch:
            certain.append(candidate)
        elif call.outcome == "unknown" and not candidate.read_only:
            optional.setdefault((call.f, call.value), []).append(candidate)
    return certain, list(optional.values())


def anomalies_of(outcome: Stuck[Any, Candidate] | Exhausted | None, calls: Sequence[Call]) -> list[Anomaly]:
    """Report the call at which a search got stuck, with the last write that had been acknowledged before it."""
    if isinstance(outcome, Exhausted):
        raise GaveUp(GAVE_UP)
    if outcome is None:
        return []
    stuck = calls[outcome.step.number]
    writes = (n for n, call in enumerate(calls) if call.f not in READS and call.outcome == "ok")
    before = sorted((n for n in writes if calls[n].ended_ns < stuck.invoked_ns), key=lambda n: calls[n].ended_ns)
    what = f"no order of the operations explains {stuck.f} {stuck.name}"
    return [Anomaly("no-order", what, (*before[-1:], outcome.step.number))]
