"""Checks histories of a register with read, write and compare-and-set. It holds nil at first.

In every model the writes and compare-and-sets are linearizable, as on a primary with replicas that lag. The models
differ in how old a version a read may return.
"""

from __future__ import annotations

from collections.abc import Hashable, Sequence

from blackstart.history import BOUNDED_STALENESS, EVENTUAL, LINEARIZABLE, Anomaly, Call, GaveUp, Model, Undecided
from reports.judges.checkers.access import Terms
from reports.judges.checkers.linearizability import Judge
from reports.judges.checkers.workloads import sessions
from reports.judges.checkers.workloads.reads import (
    NO_FINAL_READ,
    final_reads,
    successful_reads,
    with_stale_reads,
    without_reads,
)
from reports.judges.checkers.workloads.sequential import GAVE_UP, linearize
from reports.judges.histories import edn
from reports.rundir.history import NO_ITEM, UNTOLD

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
    reads = successful_reads(calls)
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
    result = Judge(budget, _TERMS)([_Access(number, call) for number, call in enumerate(calls)])
    if result.gave_up:
        raise GaveUp(GAVE_UP)
    anomalies = []
    for what, access, related in result.contradictions:
        involved = tuple(each.number for each in (access, *related))
        anomalies.append(Anomaly("no-order", what, involved))
    return anomalies


class _Access:
    """A call as the check of linearizability sees it. Values are compared as text, and writing nil deletes."""

    __slots__ = ("call", "ended_ns", "expect", "invoked_ns", "number", "observed", "op", "outcome", "value")
    condition_failed = False

    def __init__(self, number: int, call: Call) -> None:
        self.number = number
        self.call = call
        self.invoked_ns, self.ended_ns, self.outcome = call.invoked_ns, call.ended_ns, call.outcome
        self.value: str | None = None
        self.expect: str | None = None
        self.observed: str | None = UNTOLD
        if call.f == "read":
            self.op = "get"
            self.observed = _text(call.value)
            return
        if call.f == "cas":
            self.expect = _text(call.value[0]) or NO_ITEM
            self.value = _text(call.value[1])
        else:
            self.value = _text(call.value)
        self.op = "delete" if self.value is None else "put"

    @property
    def is_write(self) -> bool:
        return self.op != "get"

    @property
    def observes(self) -> bool:
        return self.op == "get" and self.outcome == "ok"

    def describe(self) -> str:
        if self.value is None:
            return f"{self.call.f} {self.call.name}"
        return f"{self.call.f} {self.call.name} of {self.value!r}"


_TERMS = Terms(_Access.describe, absent="nil", chain="the order of writes")


def _text(value: Hashable) -> str | None:
    return None if value is None else edn.dumps(value)
