"""The check of restored tables, on small histories. The moment is 100."""

from __future__ import annotations

import json
from typing import Any

import pytest

from blackstart.history import NEVER_NS
from cluster.gameday.checks import restores
from reports.judges.checkers.evidence import History
from reports.rundir.history import Operation
from reports.rundir.restores import RestoredTable, RestoredTables


def write(value: Any, sent: int, ended: int = NEVER_NS, *, over: str | None = None, outcome: str = "ok") -> Operation:
    op = "delete" if value is None else "put" if isinstance(value, str) else "twrite"
    value, outcome = json.dumps(value) if op == "twrite" else value, "unknown" if ended == NEVER_NS else outcome
    return Operation("w", sent, op, "t", "k", value, None, "a", "", sent, sent, ended, ended, outcome, 0, None, over)


def judged(history: list[Operation], **found: Any) -> str:
    table = RestoredTable(name="back", source="t", from_ns=100, until_ns=100, **found)
    return restores.check(History(history), RestoredTables(tables=[table])).result


@pytest.mark.parametrize(
    ("second", "allowed"),
    [
        (write("b", 30, 40), ["b"]),
        (write("b", 15, 40, over="a"), ["b"]),
        (write("b", 90, 110), ["a", "b"]),
        (write("b", 30), ["a", "b"]),
        (write("b", 30, 40, outcome="fail"), ["a"]),
        (write("b", 101, 110), ["a"]),
        (write(None, 30, 40), [None]),
        (write(None, 90, 110), [None, "a"]),
        (write(None, 101, 110), ["a"]),
    ],
)
def test_only_writes_in_flight_are_in_doubt(second: Operation, allowed: list[str | None]) -> None:
    history = [write("a", 10, 20), second]
    assert [v for v in (None, "a", "b", "c") if judged(history, values={"k": v} if v else {}) == "ok"] == allowed


@pytest.mark.parametrize(("sent", "ended", "parts"), [(10, 20, [2]), (90, 110, [0, 2]), (101, 110, [0])])
def test_a_transaction_is_whole_or_absent(sent: int, ended: int, parts: list[int]) -> None:
    append = [write([["append", "x", "v"], ["append", "y", "v"]], sent, ended)]
    assert [n for n in range(3) if judged(append, lists={key: ["v"] for key in "xy"[:n]}) == "ok"] == parts
    transfer = [write([["add", "x", -3], ["add", "y", 3]], sent, ended)]
    assert [n for n in range(3) if judged(transfer, gains=dict([("x", -3), ("y", 3)][:n])) == "ok"] == parts


def test_a_restore_that_failed_was_late_or_was_not_read_does_not_pass() -> None:
    history = [write("a", 200, 210)]
    assert judged(history, failure="no") == judged(history, took_s=2.0, within_s=1.0) == "failed"
    assert judged(history, unread="no answer") == restores.check(History(history), None).result == "unknown"
