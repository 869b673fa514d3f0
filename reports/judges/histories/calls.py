"""Pairs the events of a Jepsen history, invocations and completions, into calls.

As in Jepsen, the order of the events is their order in real time; ``:time`` only says how far apart they are.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable
from typing import Any, NamedTuple

from blackstart.errors import InputError
from blackstart.history import NEVER_NS, Call

_OUTCOMES = {"ok": "ok", "fail": "fail", "info": "unknown"}
OBSERVING = frozenset({"read", "get", "dequeue", "drain", "txn"})
MISMATCH = "mismatch"
"""The ``:error`` of a compare-and-set that failed because the register held another value."""


class Unreadable(InputError):
    """A Jepsen history is malformed, so that its operations cannot be read."""

    def __init__(self, line: int, problem: str) -> None:
        super().__init__(f"line {line}: {problem}")


class Recording(NamedTuple):
    """A Jepsen history whose events have been paired into calls."""

    calls: list[Call]
    """In order of invocation."""
    timed: bool
    """Whether every event has a time."""


def pair_events(events: Iterable[tuple[int, Any]]) -> Recording:
    """Make calls of events, each given with its line. Raises :class:`Unreadable`."""
    calls: list[Call] = []
    pending: dict[Hashable, Call] = {}
    idle_since: dict[Hashable, int] = {}
    now, timed, independent = 0, True, True
    for index, (line, event) in enumerate(events):
        if not isinstance(event, dict) or ((kind := event.get("type")) != "invoke" and kind not in _OUTCOMES):
            raise Unreadable(line, "expected an operation: a map whose type is invoke, ok, fail or info")
        process, time = event.get("process"), event.get("time")
        if process == "nemesis":
            continue
        if not isinstance(time, int) or time >= NEVER_NS:
            timed, time = False, 0
        now = max(now + 2, time)
        call = pending.pop(process, None)
        if kind == "invoke":
            if call is not None:
                raise Unreadable(line, f"process {process} has not completed its operation of line {call.line}")
            calls.append(call := _call(index, line, event, now))
            pending[process] = call
            independent = independent and _has_key(call)
            continue
        if call is None:
            # Elle accepts transactions without invocations. Each began some time after its process's previous one.
            calls.append(call := _call(index, line, event, idle_since.get(process, 0) + 1))
            independent = False
            if call.f != "txn":
                raise Unreadable(line, f"process {process} completes an operation that it has not invoked")
        _complete(call, line, event, now)
        if process is not None:
            idle_since[process] = now
    for call in calls if independent else ():
        if not _has_key(call):
            raise Unreadable(call.line, "expected a value of the form [key value], as in the invocation")
        call.key, call.value = call.value
    return Recording(calls, timed)


def is_tuple(value: Any, length: int) -> bool:
    return isinstance(value, tuple) and len(value) == length


def _has_key(call: Call) -> bool:
    """Whether the value has the form ``[key value]`` of ``jepsen.independent``."""
    if call.key is not None or not is_tuple(call.value, 2) or isinstance(call.value[0], tuple):
        return False
    return call.f != "cas" or is_tuple(call.value[1], 2)


def _call(index: int, line: int, event: dict[str, Any], now: int) -> Call:
    call = Call(event.get("index", index), line, event.get("process"), _function(event), event.get("value"), now)
    call.key, call.final = event.get("key"), bool(event.get("final?")) or event.get("f") == "final-read"
    return call


def _function(event: dict[str, Any]) -> str:
    match event.get("value"):
        case [["r" | "w" | "append", _, _], *_] | [_, [["r" | "w" | "append", _, _], *_]]:
            return "txn"  # some workloads call their transactions reads and writes
    return str(event.get("f") or "txn").removeprefix("final-")


def _complete(call: Call, line: int, event: dict[str, Any], now: int) -> None:
    if event.get("f", call.f) != call.f and call.f not in ("txn", _function(event)):
        raise Unreadable(line, f"expected the completion of the {call.f} of line {call.line}")
    call.outcome = _OUTCOMES[event["type"]]
    if call.outcome != "unknown":
        call.ended_ns = now
    if call.outcome == "ok" and call.f in OBSERVING and "value" not in event:
        raise Unreadable(line, f"expected the result of this {call.f} in the field value, even if it is nil")
    if call.outcome == "ok" and (call.f in OBSERVING or call.value is None):
        call.value, call.line = event.get("value"), line
    call.mismatch = call.outcome == "fail" and call.f == "cas" and event.get("error") == MISMATCH
