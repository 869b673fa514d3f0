"""Checks histories of a counter that starts at 0.

Most wrong reads are outside the bounds that the additions set; a search finds the rest.

Replicas of an eventually consistent counter may apply additions in any order, so only its final reads are searched.
"""

from __future__ import annotations

from collections.abc import Sequence

from blackstart.history import EVENTUAL, Anomaly, Call, Model, Undecided
from reports.judges.checkers.isolation.bank import possible_changes
from reports.judges.checkers.workloads.reads import NO_FINAL_READ, conclusive_reads, with_stale_reads, without_reads
from reports.judges.checkers.workloads.sequential import linearize

OUT_OF_BOUNDS = "out-of-bounds"
ADDITIONS_NAMED = 3


def check(calls: Sequence[Call], model: Model) -> list[Anomaly]:
    if model.name != EVENTUAL:
        return _out_of_bounds(calls) or linearize(calls, 0, _apply, model.budget)
    finals = conclusive_reads(calls)
    if anomalies := _out_of_bounds(with_stale_reads(calls, fresh=finals)):
        return anomalies
    if not finals:
        raise Undecided(NO_FINAL_READ)
    return linearize(without_reads(calls, keep=finals), 0, _apply, model.budget)


def _apply(total: int, call: Call) -> int | None:
    if call.f == "add":
        return total + int(call.value)
    return total if total == (call.value or 0) else None


def _out_of_bounds(calls: Sequence[Call]) -> list[Anomaly]:
    anomalies = []
    additions = {number: [("", call.value)] for number, call in enumerate(calls) if call.f == "add"}
    for number, least, most in possible_changes(calls, additions):
        read = calls[number]
        if not least[""] <= (read.value or 0) <= most[""]:
            anomalies.append(Anomaly(OUT_OF_BOUNDS, _in_words(read, least[""], most[""], calls), (number,)))
    return anomalies


def _in_words(read: Call, least: int, most: int, calls: Sequence[Call]) -> str:
    value = read.value or 0
    additions = [call for call in calls if call.f == "add" and call.invoked_ns <= read.ended_ns]
    latest = (
        ", ".join(f"{call.name} added {call.value}" for call in additions[-ADDITIONS_NAMED:]) or "nothing was added"
    )
    if value < least:
        wrong = f"at least {least}, so {least - value} is missing"
    else:
        wrong = f"at most {most}, so {value - most} is too much"
    return f"{read.name} read {value} after {latest}; all additions until then sum to {wrong}"
