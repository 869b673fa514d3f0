"""The check ``transactions`` over recorded histories: what it says, when it says nothing, and that it can fail."""

from __future__ import annotations

import json
from typing import Any

from blackstart.history import NEVER_NS
from reports.judges.checkers import transactions
from reports.judges.checkers.evidence import History
from reports.rundir.history import Operation

Steps = list[list[Any]]


def operation(
    number: int, op: str, steps: Steps, seen: Steps | None = None, *, at: int, outcome: str = "ok"
) -> Operation:
    ended = NEVER_NS if outcome == "unknown" else at + 5
    return Operation(
        "load-a", number, op, "load", "", json.dumps(steps), None, "a", "", at, at, ended, ended, outcome, 200, None,
        json.dumps(seen) if seen is not None else None,
    )  # fmt: skip


def serial(count: int = 12) -> list[Operation]:
    """Appends to two lists at once, each followed by a read of both."""
    made: list[Operation] = []
    state: list[str] = []
    for number in range(count):
        state = [*state, str(number)]
        made.append(
            operation(
                2 * number, "twrite", [["append", "x", str(number)], ["append", "y", str(number)]], at=20 * number
            )
        )
        read = [["r", "x", state], ["r", "y", state]]
        made.append(operation(2 * number + 1, "tread", [["r", "x", None], ["r", "y", None]], read, at=20 * number + 10))
    return made


def test_a_serial_history_is_ok_and_half_a_transaction_is_not() -> None:
    history = serial()
    good = transactions.check(History(history))
    assert (good.result, good.looked_at) == ("ok", 24)
    last = history[-1]
    whole, half = [str(n) for n in range(12)], [str(n) for n in range(11)]
    asked: Steps = [["r", "x", None], ["r", "y", None]]
    torn = operation(last.id, "tread", asked, [["r", "x", whole], ["r", "y", half]], at=last.invoked_ns)
    closing = operation(
        99, "tread", [["r", "y", None]], [["r", "y", [str(n) for n in range(12)]]], at=last.invoked_ns + 50
    )
    bad = transactions.check(History([*history[:-1], torn, closing]))
    assert bad.result == "failed"
    assert bad.findings[0]["anomaly"] == "G-single"
    assert "load-a#23 -rw y-> load-a#22 -wr x-> load-a#23" in bad.findings[0]["what"]


def test_a_bank_keeps_its_total_overdraws_nothing_and_loses_no_transfer() -> None:
    transfers = [operation(n, "twrite", [["add", "a", -1], ["add", "b", 1]], at=20 * n) for n in range(12)]
    asked: Steps = [["balance", "a", 100], ["balance", "b", 100]]

    def read(after: int, first: int, second: int) -> Operation:
        seen: Steps = [["balance", "a", first], ["balance", "b", second]]
        return operation(100 + after, "tread", asked, seen, at=20 * after - 10)

    good = [*transfers, *(read(n, 100 - n, 100 + n) for n in range(1, 12))]
    assert transactions.check(History([*good, read(12, 88, 112)])).result == "ok"
    for first, second, why in ((87, 112, "that hold 200"), (-5, 205, "overdraw"), (89, 111, "lost"), (87, 113, "lost")):
        bad = transactions.check(History([*good, read(12, first, second)]))
        assert (bad.result, bad.found, bad.findings[0]["anomaly"]) == ("failed", 1, "bank")
        assert why in bad.why
    unanswered = operation(50, "twrite", [["add", "a", -1], ["add", "b", 1]], at=0, outcome="unknown")
    for first in (87, 88):
        assert transactions.check(History([unanswered, *good, read(12, first, 200 - first)])).result == "ok"


def test_without_transactions_there_is_nothing_to_judge_and_with_few_nothing_is_proved() -> None:
    assert transactions.check(History([operation(1, "put", [], at=0)])).result == "skipped"
    assert transactions.check(History(serial(3))).result == "unknown"
    refused = [operation(n, "twrite", [["append", "x", str(n)]], at=n, outcome="fail") for n in range(50)]
    assert transactions.check(History(refused)).result == "unknown"
