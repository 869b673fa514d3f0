"""Searches for a serial order of list-append transactions when duplicate IDs keep reads from identifying writers."""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from reports.checkers.isolation.lists import Anomaly, Dependencies, Step
from reports.checkers.search import STEPS_MAX, Exhausted, find_order
from reports.rundir.history import Operation

CELLS_MAX = 2_000_000
"""Each position of the search holds a reference for each key; this many in all bound its memory."""

Lists = tuple[tuple[str, ...], ...]


class _Candidate(NamedTuple):
    number: int
    last_start: int
    first_end: int
    read_only: bool


def search_order(known: Dependencies, steps_of: Callable[[Operation], list[Step]]) -> Anomaly | Exhausted | None:
    """Search for a serial order that explains all reads; return None if found, else an anomaly or ``Exhausted``."""
    places = {key: place for place, key in enumerate(known.keys)}
    if len(known.txns) * len(places) > CELLS_MAX:
        return Exhausted()
    longest = [history.longest for history in known.keys.values()]

    def apply(state: Lists, candidate: _Candidate) -> Lists | None:
        lists = list(state)
        for kind, key, value in steps_of(known.txns[candidate.number]):
            if key not in places:  # only an unanswered transaction's condition names it
                if value:
                    return None
                continue
            place = places[key]
            if kind != "append":
                if tuple(value or ()) != lists[place]:
                    return None
            elif longest[place][len(lists[place]) : len(lists[place]) + 1] in ([], [value]):
                lists[place] += (value,)
            else:
                return None  # lists only grow, so the longest read could never be explained
        return tuple(lists)

    committed, unanswered = [], []
    for number, txn in enumerate(known.txns):
        candidate = _Candidate(number, txn.invoked_ns, txn.ended_ns, txn.op == "tread")
        if txn.outcome == "ok":
            committed.append(candidate)
        elif txn.outcome == "unknown" and txn.op == "twrite":
            unanswered.append([candidate])
    budget = min(STEPS_MAX, CELLS_MAX // len(places))
    empty: Lists = ((),) * len(places)
    outcome = find_order(committed, unanswered, empty, apply, budget)
    if outcome is None or isinstance(outcome, Exhausted):
        return outcome
    number = outcome.step.number
    return Anomaly("no-order", f"no order of the transactions explains {known.txns[number].name}", (number,))
