"""How the operations of workloads are written to history files (:mod:`reports.rundir.history`). Pure."""

from __future__ import annotations

import json
from typing import NamedTuple

from blackstart.client import BadClient, Invocation
from blackstart.workload import Completion, Workload
from loadgen.stats import OutcomeName
from loadgen.workloads.register import READ_LIST, Register
from reports.rundir.history import CHANGE, CONDITION_FAILED, QUERY, UNTOLD, Operation


class Request(NamedTuple):
    """An operation's invocation, in the fields of a history file."""

    op: str
    key: str
    value: str | None = None
    expect: str | None = None


class Answer(NamedTuple):
    """An operation's completion, in the fields of a history file."""

    outcome: OutcomeName
    value: str | None = None
    error: str | None = None


class JsonEncoding:
    """Encodes operations for a history file, with arguments and results as JSON.

    Jepsen's functions are recorded under their own names.
    """

    def __init__(self, workload: Workload) -> None:
        self._reads = workload.reads

    def request(self, invocation: Invocation, *, final: bool = False) -> Request:
        function, key, value, _ = invocation
        if function == "txn":
            only_reads = all(kind == "r" for kind, _, _ in value)
            return Request("rtxn" if only_reads else "txn", key, json.dumps(value))
        is_read = function in self._reads
        if function in (("read", "dequeue") if is_read else ("add", "enqueue", "transfer")):
            return Request(function, key, _json(function, value))
        return Request(QUERY if is_read else CHANGE, key, _json(function, [function, value]))

    def answer(self, invocation: Invocation, completion: Completion) -> Answer:
        return Answer(completion.outcome, _json(invocation.function, completion.result), completion.error)

    def write_of(self, operation: Operation) -> Invocation:
        """The invocation of a recorded write."""
        value = json.loads(operation.value or "null")
        if operation.op == CHANGE:
            function, argument = value
            return Invocation(function, operation.key, argument)
        return Invocation(operation.op, operation.key, value)


class RegisterEncoding:
    """Encodes a register workload's operations like those of Blackstart's own load, so that the same checks apply.

    Lists are transactions.
    """

    def request(self, invocation: Invocation, *, final: bool = False) -> Request:
        function, key, value, expected = invocation
        if function == "append":
            return Request("twrite", "", json.dumps([["append", key, value]]))
        if function == READ_LIST:
            return Request("tread", "", json.dumps([["r", key, None]]))
        if function == "read":
            return Request("final" if final else "get", key)
        return Request("put" if function == "write" else "cput", key, value, expected)

    def answer(self, invocation: Invocation, completion: Completion) -> Answer:
        function, result = invocation.function, completion.result
        if completion.outcome != "ok":
            return Answer(completion.outcome, error=completion.error)
        if function == READ_LIST:
            return Answer("ok", json.dumps([["r", invocation.key, result]]))
        if function == "write":
            return Answer("ok", UNTOLD if result is None else result.value)
        if function == "compare_and_set":
            return Answer("ok", invocation.expected) if result else Answer("fail", UNTOLD, CONDITION_FAILED)
        return Answer("ok", result)

    def write_of(self, operation: Operation) -> Invocation:
        """The invocation of a recorded write."""
        if operation.op == "twrite":
            ((_, key, element),) = json.loads(str(operation.value))
            return Invocation("append", key, element)
        return Invocation("write", operation.key, operation.value)


def encoding_of(workload: Workload) -> JsonEncoding | RegisterEncoding:
    return RegisterEncoding() if isinstance(workload, Register) else JsonEncoding(workload)


def _json(function: str, value: object) -> str | None:
    if value is None:
        return None
    try:
        return json.dumps(value)
    except (TypeError, ValueError):
        raise BadClient(f"{function} has the value {value!r:.60}, which is not JSON") from None
