"""Finds the acknowledged writes that a workload lost. A replica that merely lags has lost nothing."""

from __future__ import annotations

from msgspec.structs import replace

from blackstart.history import Model, Undecided
from reports.judges.checkers.durability import Losses, find_losses
from reports.judges.checkers.evidence import History, finding
from reports.judges.checkers.promises.elements import added_by, form_of, read_by
from reports.judges.checkers.workloads import queue
from reports.judges.histories.runs import calls_of
from reports.rundir.history import READS, Operation
from reports.rundir.records import Promises


def losses_of(history: History, promises: Promises) -> Losses:
    if form_of(promises) == "queue":
        return _messages(history)
    if form_of(promises) == "collection":
        return _elements(history, promises)
    operations = []
    for operation in history.operations:
        if operation.op in READS and not is_current(operation, promises):
            operation = replace(operation, op="eget")  # what it misses proves no loss
        operations.append(operation)
    return find_losses(History(operations, start_ns=history.start_ns))


def is_current(read: Operation, promises: Promises) -> bool:
    """Whether a read must show every write. If all nodes may lag, those that take writes have the last word."""
    if not promises.lagging or len(promises.lagging) < len(promises.consistency):
        return read.endpoint not in promises.lagging
    return read.is_final and read.endpoint not in promises.read_only


def _elements(history: History, promises: Promises) -> Losses:
    pairs = zip(history.operations, calls_of(history.operations), strict=True)
    done = [(operation, call) for operation, call in pairs if call.outcome == "ok"]
    at_last = {}
    for operation, call in done:
        if call.final and is_current(operation, promises):
            at_last.update(read_by(call))
    findings = []
    examined = 0
    doubt = ""
    for operation, call in done:
        for key, element in added_by(call):
            examined += 1
            if key not in at_last:
                doubt = doubt or f"{key} has no final read"
            elif element not in at_last[key]:
                what = f"{element!r} was acknowledged, but the final read of {key} lacks it"
                findings.append(finding(what, operation, history.start_ns))
    return Losses(findings, examined, doubt)


def _messages(history: History) -> Losses:
    findings, doubt = [], ""
    for (_, key), operations in history.by_item.items():
        try:
            anomalies = queue.check(calls_of(operations), Model(queue.AT_LEAST_ONCE))
        except Undecided as why:
            anomalies, doubt = [], f"{key}: {why}"
        for lost in (anomaly for anomaly in anomalies if anomaly.kind == "lost"):
            enqueue, empty = (operations[number] for number in lost.involved)
            if empty.is_final:
                what = f"{enqueue.value} was enqueued, but never delivered"
                findings.append(finding(what, enqueue, history.start_ns))
            else:  # the message may only have been late
                doubt = f"{key} was not drained at the end"
    examined = sum(operation.op == "enqueue" and operation.outcome == "ok" for operation in history.operations)
    return Losses(findings, examined, doubt)
