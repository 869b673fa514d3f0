"""Linearizability: on correct histories of a model, and on planted defects it must name."""

from __future__ import annotations

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from blackstart.history import NEVER_NS
from reports.judges.checkers import linearizability
from reports.judges.checkers.evidence import History
from reports.rundir import CONDITION_FAILED, Operation
from reports.rundir.history import UNTOLD
from tests.helpers.report_synth import Mix, operation, simulate


@given(st.integers(0, 2**32), st.sampled_from([0.0, 0.05, 0.3]), st.integers(1, 8), st.integers(4, 120))
@settings(max_examples=120)
def test_correct_histories_pass(seed: int, unknown: float, clients: int, count: int) -> None:
    history, _, _ = simulate(seed, Mix(operations=count, clients=clients, keys=2, unknown=unknown))
    result = linearizability.check(History(history))
    assert result.result == "ok", result.why


def names(history: list[Operation]) -> list[str]:
    result = linearizability.check(History(history))
    assert result.result == "failed"
    assert result.found == len(result.findings)
    return [found["operation"] for found in result.findings]


def test_stale_read_is_named() -> None:
    history = [
        operation("put", 1, 0, 10, value="x"),
        operation("put", 2, 20, 30, value="y", observed="x"),
        operation("get", 3, 40, 50, observed="x"),
    ]
    result = linearizability.check(History(history))
    assert names(history) == ["w#3"]
    assert "stale read" in result.why
    assert result.findings[0]["related"][0]["operation"] == "w#2"


def test_lost_update_is_named() -> None:
    history = [
        operation("put", 1, 0, 10, value="x"),
        operation("put", 2, 20, 30, value="y", observed="x"),
        operation("put", 3, 40, 50, value="z", observed="x"),
    ]
    assert names(history) == ["w#3"]


def test_value_from_nowhere_and_of_a_refused_write() -> None:
    assert names([operation("get", 1, 0, 1, observed="ghost")]) == ["w#1"]
    refused = operation("put", 1, 0, 5, value="x", outcome="fail", error="ThrottlingException")
    assert names([refused, operation("get", 2, 6, 7, observed="x")]) == ["w#2"]


def test_value_read_before_it_was_written() -> None:
    assert names([operation("get", 1, 0, 1, observed="x"), operation("put", 2, 5, 6, value="x")]) == ["w#1"]


def test_condition_that_did_not_hold() -> None:
    history = [
        operation("put", 1, 0, 10, value="x"),
        operation("cput", 2, 20, 30, value="y", observed="x", expect="other"),
    ]
    assert "w#2" in names(history)


def test_condition_refused_though_it_held() -> None:
    history = [
        operation("put", 1, 0, 10, value="x"),
        operation("cput", 2, 20, 30, value="y", observed="x", expect="x", outcome="fail", error=CONDITION_FAILED),
    ]
    assert names(history) == ["w#2"]


def test_item_that_vanished() -> None:
    history = [
        operation("put", 1, 0, 10, value="x"),
        operation("get", 2, 20, 30, observed=None),
        operation("get", 3, 40, 50, observed="x"),
    ]
    assert names(history) == ["w#2"]


def test_second_birth_without_a_delete() -> None:
    history = [operation("put", 1, 0, 10, value="x"), operation("put", 2, 20, 30, value="y")]
    assert names(history) == ["w#2"]
    unknown_delete = operation("delete", 3, 5, None)
    assert linearizability.check(History([history[0], unknown_delete, history[1]])).result == "ok"


def test_unanswered_delete_cannot_act_before_it_began() -> None:
    history = [
        operation("put", 1, 0, 10, value="x"),
        operation("put", 2, 20, 30, value="y"),
        operation("delete", 3, 40, None),
        operation("get", 4, 50, 60, observed="y"),
    ]
    assert names(history)


def test_a_write_that_may_have_happened_may_have() -> None:
    first = operation("put", 1, 0, 10, value="x")
    lost_answer = operation("put", 2, 20, None, value="y")
    assert linearizability.check(History([first, lost_answer])).result == "ok"
    for seen in ("x", "y"):
        assert (
            linearizability.check(History([first, lost_answer, operation("get", 3, 90, 95, observed=seen)])).result
            == "ok"
        )
    both_ways = [
        first,
        lost_answer,
        operation("get", 3, 90, 95, observed="y"),
        operation("get", 4, 100, 105, observed="x"),
    ]
    assert names(both_ways)


def test_circle_of_predecessors() -> None:
    history = [
        operation("put", 1, 0, 100, value="x", observed="y"),
        operation("put", 2, 0, 100, value="y", observed="x"),
    ]
    assert names(history)


def test_a_valid_history_in_which_values_repeat_is_ok_and_a_stale_read_in_it_is_not() -> None:
    history = []
    for n in range(200):
        before = str((n - 1) % 3) if n else None
        history.append(operation("put", 2 * n, 10 * n, 10 * n + 3, value=str(n % 3), observed=before))
        history.append(operation("get", 2 * n + 1, 10 * n + 5, 10 * n + 8, observed=str(n % 3)))
    assert linearizability.check(History(history)).result == "ok"
    history[201] = operation("get", 201, 1005, 1008, observed="0")
    assert names(history) == ["w#201"]


def test_a_search_that_gives_up_is_unknown_and_says_why() -> None:
    writes = [operation("put", n, n, 100, value=str(n % 6), observed=UNTOLD) for n in range(12)]
    reads = [operation("get", 20 + n, 200 + 10 * n, 205 + 10 * n, observed=str(n)) for n in range(2)]
    assert linearizability.check(History(writes + reads)).result == "failed"
    result = linearizability.check(History(writes + reads), steps_max=100)
    assert result.result == "unknown"
    assert "gave up on 1 item, t/k first" in result.why


def test_a_valid_history_needs_no_budget_however_long_it_is() -> None:
    writes = [operation("put", n, n, n + 3, value=f"v{n}", observed=UNTOLD) for n in range(3000)]
    assert linearizability.check(History(writes), steps_max=0).result == "ok"


def test_nothing_to_look_at_is_unknown() -> None:
    assert linearizability.check(History([])).result == "unknown"


@pytest.mark.parametrize("seed", range(25))
def test_a_crash_that_forgets_acknowledged_writes_is_seen(seed: int) -> None:
    history, _, forgotten = simulate(seed, Mix(operations=120, weights={"put": 3, "get": 3}), roll_back_at=60)
    assert forgotten
    assert linearizability.check(History(history)).result == "failed"


def test_open_operations_end_never() -> None:
    assert operation("put", 1, 0, None, value="x").ended_ns == NEVER_NS


def blind(id: int, invoked: int, ended: int | None, value: str) -> Operation:
    return operation("put", id, invoked, ended, value=value, observed=UNTOLD)


@pytest.mark.parametrize(
    ("others", "result"),
    [
        ([], "failed"),
        ([operation("get", 3, 30, 31, observed="a")], "failed"),
        ([blind(3, 21, 22, "b")], "failed"),
        ([operation("put", 3, 21, 22, value="b", observed="a")], "failed"),
        ([blind(3, 21, None, "b")], "failed"),
        ([blind(3, 5, None, "b"), operation("get", 4, 30, 31, observed="a")], "failed"),
        ([blind(3, 19, 40, "b")], "ok"),
        ([operation("put", 3, 19, 40, value="b", observed="a")], "ok"),
        ([blind(3, 5, None, "b")], "ok"),
        ([blind(3, 5, None, "b"), blind(4, 30, 31, "c"), operation("get", 5, 40, 41, observed="c")], "ok"),
    ],
)
def test_a_refusal_needs_a_write_that_replaced_what_it_expected(others: list[Operation], result: str) -> None:
    answer = {"outcome": "fail", "error": CONDITION_FAILED, "observed": UNTOLD}
    history = [blind(1, 0, 1, "a"), operation("cput", 2, 10, 20, value="x", expect="a", **answer), *others]
    found = linearizability.check(History(sorted(history, key=lambda each: each.invoked_ns)))
    assert (found.result, "was refused" in found.why) == (result, result == "failed")
