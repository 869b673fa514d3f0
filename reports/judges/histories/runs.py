"""Reads the records of one of our runs as calls, and exports them in Jepsen's form.

Items become independent registers. A write that reports what it replaced is a compare-and-set, a refused one that
reports what it found is a read, and a delete writes nil. One of our writers has many requests under way, and a Jepsen
process only one, so each operation is a process of its own unless it has a session.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from blackstart.history import NEVER_NS, Call
from reports.judges.histories.calls import MISMATCH, OBSERVING
from reports.judges.histories.edn import dumps
from reports.judges.histories.files import frozen
from reports.rundir.history import ANY_ITEM, CHANGE, FUNCTIONS, NO_ITEM, QUERY, READS, TRANSACTIONS, Operation

KEYWORDS = {
    "index", "time", "process", "type", "f", "value", "final?", "invoke", "ok", "fail", "info",
    "read", "write", "cas", "txn", "r", "w", "append", "transfer", "from", "to", "amount",
    "key", "add", "enqueue", "dequeue", "error", MISMATCH,
}  # fmt: skip


class _Moment(NamedTuple):
    """An invocation or a completion. Invocations come first among equal times, which leaves operations concurrent."""

    at_ns: int
    completes: bool
    number: int
    """The position of its operation."""


def calls_of(operations: Sequence[Operation]) -> list[Call]:
    """A call for each operation, in the same order, which must be that of their invocation.

    Indexes and lines are those of :func:`events_of`, so that a finding can be looked up in an export.
    """
    calls: dict[int, Call] = {}
    now_ns = 0
    for index, (at_ns, completes, number, process) in enumerate(_timeline(operations)):
        operation = operations[number]
        now_ns = max(now_ns + 2, at_ns)  # as in a file, no two moments are equal
        if completes:
            _complete(calls[number], operation, index + 1, now_ns)
        else:
            f, key, value = _decoded(operation, completed=False)
            calls[number] = Call(index, index + 1, process, f, value, now_ns, key=key, final=operation.is_final)
    return list(calls.values())


def _complete(call: Call, operation: Operation, line: int, now_ns: int) -> None:
    call.outcome = _outcome(operation, call.f)
    if call.outcome != "unknown":
        call.ended_ns = now_ns
    if call.outcome == "ok" and (call.f in OBSERVING or call.value is None):
        _, _, call.value = _decoded(operation, completed=True)
        call.line = line
    call.mismatch = call.outcome == "fail" and call.f == "cas" and _is_mismatch(operation)


def events_of(operations: Sequence[Operation]) -> Iterator[dict[str, Any]]:
    """Yield the invocations and completions of operations, which are all transactions or all on single items."""
    for index, (at_ns, completes, number, process) in enumerate(_timeline(operations)):
        operation = operations[number]
        f, key, value = _decoded(operation, completed=completes)
        kind = _outcome(operation, f).replace("unknown", "info") if completes else "invoke"
        event = {"index": index, "time": at_ns, "process": process, "type": kind, "f": f, "value": value}
        if operation.op in FUNCTIONS and key is not None:
            event["key"] = key
        elif key is not None:
            event["value"] = (key, value)  # the form of jepsen.independent
        if completes and _is_mismatch(operation):
            event["error"] = MISMATCH
        if operation.is_final:
            event["final?"] = True
        yield event


def _timeline(operations: Sequence[Operation]) -> Iterator[tuple[int, bool, int, int]]:
    """Yield the moments in order, with times from the first one, each followed by its process."""
    moments = []
    for number, operation in enumerate(operations):
        moments.append(_Moment(operation.invoked_ns, False, number))
        ended_ns = operation.answered_ns if operation.outcome == "unknown" else operation.ended_ns
        if ended_ns != NEVER_NS:
            moments.append(_Moment(ended_ns, True, number))
    moments.sort()
    sessions: dict[tuple[str, int], int] = {}
    for at_ns, completes, number in moments:
        operation = operations[number]
        process = number
        if operation.session:
            process = sessions.setdefault((operation.writer, operation.session), number)
        yield at_ns - moments[0].at_ns, completes, number, process


def export(events: Iterable[dict[str, Any]], path: Path) -> None:
    """Write events to a new file: JSON if its name ends in ``.json``, else EDN. Raises :class:`OSError`."""
    with path.open("x") as file:
        if path.suffix == ".json":
            file.write("[" + ",\n ".join(map(json.dumps, events)) + "]\n")
        else:
            file.writelines(dumps(event, KEYWORDS) + "\n" for event in events)


def _outcome(operation: Operation, f: str) -> str:
    if f == "read" and operation.observes:
        return "ok"  # also a refused write that told what it found
    return operation.outcome


def _is_mismatch(operation: Operation) -> bool:
    return bool(operation.session) and operation.condition_failed


def _decoded(operation: Operation, *, completed: bool) -> tuple[str, str | None, Any]:
    """An operation's function, key and value, at its invocation or its completion."""
    if operation.op in FUNCTIONS:
        f, value = _function(operation, completed)
        return f, operation.key or None, frozen(value)
    if operation.op in TRANSACTIONS:
        f, value = _transaction(operation, completed)
        return f, None, frozen(value)
    f, value = _register(operation, completed)
    return f, f"{operation.table}/{operation.key}", value


def _function(operation: Operation, completed: bool) -> tuple[str, Any]:
    f = operation.op.replace("rtxn", "txn")
    value = json.loads(operation.value or "null")
    if operation.op == CHANGE:
        f, value = value
    elif operation.op == QUERY:
        f, value = value[0], None  # as of any read, its value is its result
    if completed and operation.observed:
        value = json.loads(operation.observed)
    return f, value


def _register(operation: Operation, completed: bool) -> tuple[str, Any]:
    if operation.op in READS or (operation.observes and operation.condition_failed):
        return "read", operation.observed if completed else None
    if operation.observes:
        return "cas", (operation.observed, operation.value)
    if operation.expect in (None, ANY_ITEM):
        return "write", operation.value
    if operation.expect == NO_ITEM:
        return "cas", (None, operation.value)
    return "cas", (operation.expect, operation.value)


def _transaction(operation: Operation, completed: bool) -> tuple[str, Any]:
    answered = completed and operation.outcome == "ok"
    text = operation.observed if answered and operation.op == "tread" else operation.value
    steps = json.loads(text or "[]")
    kinds = {kind for kind, _, _ in steps}
    if "balance" in kinds:
        if not answered:
            return "read", None
        return "read", {account: balance for _, account, balance in steps}
    if "add" in kinds:
        (_, source, _), (_, target, amount) = sorted(steps, key=lambda step: step[2])
        return "transfer", {"from": source, "to": target, "amount": amount}
    for step in steps:
        if step[0] == "r" and not answered:
            step[2] = None  # the list that a write expected is no result
    return "txn", steps
