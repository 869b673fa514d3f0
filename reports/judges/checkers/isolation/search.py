"""Searches for a serial order of transactions when repeated values keep reads from identifying writers."""

from __future__ import annotations

from collections.abc import Hashable

from blackstart.history import Anomaly
from reports.judges.checkers.isolation.dependencies import Dependencies
from reports.judges.checkers.search import STEPS_MAX, Candidate, Exhausted, find_order, find_order_at_any_time

CELLS_MAX = 2_000_000
"""Each position of the search holds a reference for each key; this many in all bound its memory."""

State = tuple[Hashable, ...]


def search_order(known: Dependencies, *, real_time: bool = True) -> Anomaly | Exhausted | None:
    """Search for a serial order that explains all reads; return None if found, else an anomaly or ``Exhausted``."""
    places = {key: place for place, key in enumerate(known.keys)}
    if len(known.txns) * len(places) > CELLS_MAX:
        return Exhausted()

    def apply(state: State, candidate: Candidate) -> State | None:
        values = list(state)
        for step in known.steps_of(known.txns[candidate.number]):
            if (place := places.get(step[1])) is None:  # only an unanswered transaction's condition names it
                possible = not step[2]
            else:
                possible, values[place] = known.apply(values[place], step)
            if not possible:
                return None
        return tuple(values)

    committed, unanswered = [], []
    for number, txn in enumerate(known.txns):
        read_only = all(step[0] == "r" for step in known.steps_of(txn))
        candidate = Candidate(number, txn.invoked_ns, txn.ended_ns, read_only)
        if txn.outcome == "ok":
            committed.append(candidate)
        elif txn.outcome == "unknown" and not read_only:
            unanswered.append([candidate])
    empty: State = (None,) * len(places)
    problem = (committed, unanswered, empty, apply, min(STEPS_MAX, CELLS_MAX // len(places)))
    outcome = find_order(*problem)
    if outcome is not None and not real_time:
        outcome = find_order_at_any_time(*problem)
    if outcome is None or isinstance(outcome, Exhausted):
        return outcome
    number = outcome.step.number
    return Anomaly("no-order", f"no order of the transactions explains {known.txns[number].name}", (number,))
