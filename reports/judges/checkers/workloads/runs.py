"""Checks the recorded history of a Blackstart run against a chosen consistency model."""

from __future__ import annotations

from collections.abc import Callable

from msgspec.structs import replace

from blackstart.history import LINEARIZABLE, Model
from reports.judges.checkers import linearizability, transactions
from reports.judges.checkers.evidence import History
from reports.judges.checkers.workloads import register, sessions
from reports.judges.checkers.workloads.verdict import recognise_and_judge
from reports.judges.histories.calls import Recording
from reports.judges.histories.runs import calls_of
from reports.rundir import CheckResult
from reports.rundir.history import FUNCTIONS, READS, TRANSACTIONS, WRITES, Operation

_OWN_CHECKS: dict[str, Callable[[History], CheckResult]] = {
    LINEARIZABLE: linearizability.check,
    "strict-serializable": transactions.check,
}
"""These also use the conditions and initial balances for which Jepsen's form has no place."""


def operations_for(history: History, model: Model) -> list[Operation]:
    """The operations that a model is about. Eventually consistent reads do not claim to be linearizable."""
    kinds = READS | WRITES if model.name in register.MODELS else TRANSACTIONS
    if model.name == LINEARIZABLE:
        kinds -= {"eget"}
    return [operation for operation in history.operations if operation.op in kinds or operation.op in FUNCTIONS]


def judge_run(history: History, model: Model, named: str | None = None) -> tuple[str | None, CheckResult]:
    """Return the workload of a run and its result."""
    recording = Recording(calls_of(operations_for(history, model)), timed=True)
    workload, result = recognise_and_judge(recording, model, named, history.problems)
    if any(operation.session for operation in history.operations):  # Jepsen's form has all that a plug-in records
        return workload, result
    if result.result == "ok" and (model.name in sessions.MODELS or "session" in model.name):
        return workload, replace(result, result="unknown", why="this run has no sessions; choose a model without them")
    own = _OWN_CHECKS.get(model.name)
    if own and result.result != "failed" and (exact := own(history)).result == "failed":
        return workload, replace(result, result="failed", why=exact.why)
    return workload, result
