"""Converts the history of one of our runs to Jepsen's form.

Items become independent registers. A write that reports what it replaced is a compare-and-set, a refused one that
reports what it found is a read, and a delete writes nil. One of our writers has many requests under way, and a Jepsen
process only one, so each operation is a process of its own unless it has a session.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import Any

from reports.histories.calls import MISMATCH, Call, pair_events
from reports.histories.edn import dumps
from reports.histories.files import frozen
from reports.rundir.history import ANY_ITEM, FUNCTIONS, NEVER_NS, NO_ITEM, READS, TRANSACTIONS, Operation

KEYWORDS = {
    "index", "time", "process", "type", "f", "value", "final?", "invoke", "ok", "fail", "info",
    "read", "write", "cas", "txn", "r", "w", "append", "transfer", "from", "to", "amount",
    "key", "add", "enqueue", "dequeue", "error", MISMATCH,
}  # fmt: skip


def events_of(operations: Sequence[Operation]) -> Iterator[dict[str, Any]]:
    """Yield the invocations and completions of operations, which are all transactions or all on single items."""
    # Invocations come first among equal times, which leaves such operations concurrent.
    moments = [(operation.invoked_ns, False, process) for process, operation in enumerate(operations)]
    for process, operation in enumerate(operations):
        if (ended_ns := operation.answered_ns if operation.outcome == "unknown" else operation.ended_ns) != NEVER_NS:
            moments.append((ended_ns, True, process))
    moments.sort()
    sessions: dict[tuple[str, int], int] = {}
    for index, (time, completes, process) in enumerate(moments):
        operation = operations[process]
        if operation.session:
            process = sessions.setdefault((operation.writer, operation.session), process)
        yield {"index": index, "time": time - moments[0][0], "process": process} | _event(operation, completes)


def calls_of(operations: Sequence[Operation]) -> list[Call]:
    """A call for each operation, in the same order, which must be that of their invocation."""
    return pair_events(enumerate(events_of(operations), 1)).calls


def export(events: Iterable[dict[str, Any]], path: Path) -> None:
    """Write events to a new file: JSON if its name ends in ``.json``, else EDN. Raises :class:`OSError`."""
    with path.open("x") as file:
        if path.suffix == ".json":
            file.write("[" + ",\n ".join(map(json.dumps, events)) + "]\n")
        else:
            file.writelines(dumps(event, KEYWORDS) + "\n" for event in events)


def _event(operation: Operation, completes: bool) -> dict[str, Any]:
    convert = _function if operation.op in FUNCTIONS else _transaction if operation.op in TRANSACTIONS else _register
    f, value = convert(operation, completes)
    outcome = "ok" if f == "read" and operation.observes else operation.outcome.replace("unknown", "info")
    event = {"type": outcome if completes else "invoke", "f": f, "value": frozen(value)}
    if operation.op in FUNCTIONS and operation.key:
        event["key"] = operation.key
    if completes and operation.session and operation.condition_failed:
        event["error"] = MISMATCH
    return event | ({"final?": True} if operation.is_final else {})


def _function(operation: Operation, completes: bool) -> tuple[str, Any]:
    text = operation.observed if completes and operation.observed else operation.value
    return operation.op.replace("rtxn", "txn"), json.loads(text or "null")


def _register(operation: Operation, completes: bool) -> tuple[str, Any]:
    key = f"{operation.table}/{operation.key}"
    if operation.op in READS or (operation.observes and operation.condition_failed):
        return "read", [key, operation.observed if completes else None]
    if operation.observes:
        return "cas", [key, [operation.observed, operation.value]]
    if operation.expect in (None, ANY_ITEM):
        return "write", [key, operation.value]
    return "cas", [key, [None if operation.expect == NO_ITEM else operation.expect, operation.value]]


def _transaction(operation: Operation, completes: bool) -> tuple[str, Any]:
    answered = completes and operation.outcome == "ok"
    steps = json.loads((operation.observed if answered and operation.op == "tread" else operation.value) or "[]")
    kinds = {kind for kind, _, _ in steps}
    if "balance" in kinds:
        return "read", {account: balance for _, account, balance in steps} if answered else None
    if "add" in kinds:
        (_, source, _), (_, target, amount) = sorted(steps, key=lambda step: step[2])
        return "transfer", {"from": source, "to": target, "amount": amount}
    return "txn", [[kind, key, value if answered or kind != "r" else None] for kind, key, value in steps]
