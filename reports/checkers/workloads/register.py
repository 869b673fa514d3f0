"""A register with read, write and compare-and-set. It holds nil at first.

In every model the writes and compare-and-sets are linearizable, as on a primary with replicas that lag. The models
differ in how old a version a read may return.
"""

from __future__ import annotations

import re
from collections.abc import Hashable, Sequence

from reports.checkers.anomaly import Anomaly, Undecided
from reports.checkers.linearizability import Judge
from reports.checkers.workloads import sessions
from reports.checkers.workloads.model import (
    BOUNDED_STALENESS,
    EVENTUAL,
    LINEARIZABLE,
    NO_FINAL_READ,
    Model,
    final_reads,
    with_stale_reads,
    without_reads,
)
from reports.checkers.workloads.sequential import GAVE_UP, linearize
from reports.histories import edn
from reports.histories.calls import Call
from reports.rundir.history import NO_ITEM, UNTOLD, Operation

MODELS = (LINEARIZABLE, BOUNDED_STALENESS, *sessions.MODELS, EVENTUAL)


def check(calls: Sequence[Call], model: Model) -> list[Anomaly]:
    if model.name in sessions.MODELS:
        return sessions.check(calls, model)
    if model.name == EVENTUAL:
        return _converges(calls, model.budget)
    return _linearize(with_stale_reads(calls, model.staleness_ns), model.budget)


def _converges(calls: Sequence[Call], budget: int) -> list[Anomaly]:
    finals = set(final_reads(calls))
    # If reads may be arbitrarily stale, the first to return a value says all that the later ones say.
    reads = [number for number, call in enumerate(calls) if call.f == "read" and call.outcome == "ok"]
    first = {calls[number].value: number for number in sorted(reads, key=lambda number: -calls[number].ended_ns)}
    calls = without_reads(calls, keep=finals.union(first.values()))
    anomalies = _linearize(with_stale_reads(calls, fresh=finals), budget)
    if anomalies and finals and not calls[min(finals)].final:  # unmarked reads may just have come too early
        anomalies, finals = _linearize(with_stale_reads(calls), budget), set()
    if not anomalies and not finals:
        raise Undecided(NO_FINAL_READ)
    return anomalies


def _linearize(calls: Sequence[Call], budget: int) -> list[Anomaly]:
    if any(call.mismatch for call in calls):  # a chain of values cannot express "any value but this"
        return linearize(calls, sessions.EMPTY, sessions.apply, budget, few_states=True)
    operations = list(map(_operation, calls))
    result = Judge(budget)(operations)
    if result.gave_up:
        raise Undecided(GAVE_UP)
    numbers = {id(operation): number for number, operation in enumerate(operations)}
    anomalies = []
    for what, operation, related in result.contradictions:
        involved = tuple(numbers[id(each)] for each in (operation, *related))
        anomalies.append(Anomaly("no-order", _reworded(what, [calls[number] for number in involved]), involved))
    return anomalies


def _reworded(what: str, calls: Sequence[Call]) -> str:
    """Replace DynamoDB's terms in a message by those of the history."""
    functions = {call.name: call.f for call in calls}
    what = re.sub(
        r"(strong get|conditional put|put|delete) (#\d+)", lambda it: f"{functions.get(it[2], it[1])} {it[2]}", what
    )
    return what.replace("no item", "nil").replace("the item's chain", "the order of writes")


def _operation(call: Call) -> Operation:
    value = expect = None
    observed: str | None = UNTOLD
    if call.f == "read":
        op, observed = "get", _text(call.value)
    elif call.f == "write":
        op, value = "put", _text(call.value)
    else:
        op, expect, value = "cput", _text(call.value[0]) or NO_ITEM, _text(call.value[1])
    if op != "get" and value is None:
        op = "delete"
    times = (call.invoked_ns, call.invoked_ns, call.ended_ns, call.ended_ns)
    return Operation("", call.index, op, "", "", value, expect, "", "", *times, call.outcome, 0, None, observed)


def _text(value: Hashable) -> str | None:
    return None if value is None else edn.dumps(value)
