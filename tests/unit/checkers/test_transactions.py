"""The transactions checker on lists: each anomaly is found and named."""

import pytest

from reports.judges.checkers import transactions
from reports.judges.checkers.evidence import History
from reports.judges.checkers.isolation import search
from reports.judges.checkers.isolation.graph import Graph, cycles
from reports.rundir import Operation
from tests.helpers.oracles.histories import transaction

UNKNOWN, FAILED = "unknown", "fail"


def txn(name, *, a=None, r=None, t=(0, 1_000_000), outcome="ok") -> Operation:
    """A transaction in short: ``r={"x": "12"}`` reads the list 1, 2; then ``a={"x": "3"}`` appends 3 to x."""
    steps = [["r", key, list(ids)] for key, ids in (r or {}).items()]
    steps += [["append", key, id_] for key, ids in (a or {}).items() for id_ in ids]
    return transaction(name, steps, *t, outcome)


def anomalies(*txns: Operation) -> list[str]:
    result = transactions.check(History(txns), at_least=0)
    assert result.result == ("failed" if result.findings else "ok"), result.why
    return sorted({found["anomaly"] for found in result.findings})


def test_a_serial_history_is_clean() -> None:
    assert anomalies(
        txn("t1", a={"x": "1", "y": "1"}, t=(0, 1)),
        txn("t2", r={"x": "1", "y": "1"}, t=(2, 3)),
        txn("t3", a={"x": "2"}, r={"y": "1"}, t=(4, 5)),
        txn("t4", r={"x": "12", "y": "1"}, t=(6, 7)),
    ) == []  # fmt: skip


def test_g0_writes_in_two_orders() -> None:
    assert anomalies(
        txn("t1", a={"x": "1", "y": "1"}), txn("t2", a={"x": "2", "y": "2"}), txn("r", r={"x": "12", "y": "21"})
    ) == ["G0"]


def test_g1a_a_cancelled_transaction_is_read() -> None:
    assert anomalies(txn("t1", a={"x": "1"}, outcome=FAILED), txn("r", r={"x": "1"})) == ["G1a"]


def test_g1b_half_of_a_transactions_appends_are_read() -> None:
    assert "G1b" in anomalies(txn("t1", a={"x": "12"}), txn("r", r={"x": "1"}), txn("s", r={"x": "12"}))


def test_g1c_information_flows_in_a_circle() -> None:
    assert anomalies(
        txn("t1", a={"x": "1"}, r={"y": "2"}), txn("t2", a={"y": "2"}, r={"x": "1"})
    ) == ["G1c"]  # fmt: skip


def test_g_single_a_read_sees_half_of_a_transaction() -> None:
    assert anomalies(txn("t1", a={"x": "1", "y": "1"}), txn("r", r={"x": "1", "y": ""}), txn("s", r={"y": "1"})) == [
        "G-single"
    ]


def test_g2_write_skew() -> None:
    assert anomalies(
        txn("t1", r={"x": "", "y": ""}, a={"x": "1"}), txn("t2", r={"x": "", "y": ""}, a={"y": "1"}),
        txn("s", r={"x": "1", "y": "1"}),
    ) == ["G2"]  # fmt: skip


def test_a_write_that_was_acknowledged_and_is_not_seen_later_breaks_real_time() -> None:
    assert anomalies(txn("t1", a={"x": "1"}, t=(0, 1)), txn("r", r={"x": ""}, t=(2, 3))) == ["G-single-realtime"]
    assert anomalies(txn("t1", a={"x": "1"}, t=(0, 2)), txn("r", r={"x": ""}, t=(1, 3))) == []


def test_an_acknowledged_append_that_never_shows_is_lost() -> None:
    assert anomalies(
        txn("t1", a={"x": "1"}, t=(0, 1)), txn("t2", a={"x": "2"}, t=(2, 3)), txn("r", r={"x": "1"}, t=(4, 5))
    ) == ["G-single-realtime"]


def test_what_was_never_answered_may_have_happened_or_not() -> None:
    assert anomalies(txn("t1", a={"x": "1"}, t=(0, 1), outcome=UNKNOWN), txn("r", r={"x": ""}, t=(2, 3))) == []
    assert anomalies(
        txn("t1", a={"x": "1", "y": "1"}, t=(0, 1), outcome=UNKNOWN), txn("r", r={"x": "1", "y": ""}, t=(2, 3)),
        txn("s", r={"y": "1"}, t=(2, 9)),
    ) == ["G-single"]  # fmt: skip


def test_lists_that_contradict_each_other_or_hold_what_nobody_wrote() -> None:
    one, two = txn("t1", a={"x": "1"}), txn("t2", a={"x": "2"})
    assert "incompatible-order" in anomalies(one, two, txn("r", r={"x": "12"}), txn("s", r={"x": "21"}))
    assert "phantom" in anomalies(txn("r", r={"x": "7"}))
    assert "duplicate" in anomalies(one, txn("r", r={"x": "11"}))


def test_the_shortest_cycle_is_shown() -> None:
    graph = Graph(6)
    for source, target in ((0, 1), (1, 2), (2, 3), (3, 0), (1, 4), (4, 5), (5, 0), (2, 0)):
        graph.add(source, target, "ww", "k")
    (cycle,) = cycles(graph)
    assert cycle.anomaly == "G0"
    assert {step.source for step in cycle.steps} == {0, 1, 2}
    assert [step.target for step in cycle.steps] == [step.source for step in (*cycle.steps[1:], cycle.steps[0])]


def test_an_unanswered_transaction_that_is_seen_in_part_is_half_applied() -> None:
    half = txn("t1", a={"x": "1", "y": "1"}, t=(0, 1), outcome=UNKNOWN), txn("r", r={"x": "1", "y": ""}, t=(2, 3))
    assert anomalies(*half) == ["G-single"]


def test_a_transaction_sees_its_own_earlier_appends_and_not_its_later_ones() -> None:
    assert anomalies(transaction(1, [["append", "x", "1"], ["r", "x", ["1"]]], 0, 1)) == []
    assert anomalies(transaction(1, [["append", "x", "1"], ["r", "x", []]], 0, 1)) == ["internal"]
    assert anomalies(transaction(1, [["r", "x", ["1"]], ["append", "x", "1"]], 0, 1)) == ["internal"]
    assert "torn-append" in anomalies(txn("t1", a={"x": "12"}), txn("r", r={"x": "2"}))


@pytest.mark.parametrize("between", [398, 399, 5000])
def test_a_cycle_is_found_however_many_transactions_lie_on_it(between: int) -> None:
    others = [transaction(n, [["append", "y", str(n)]], 10 * n, 10 * n + 1) for n in range(1, between + 1)]
    late = (10 * between + 5, 10 * between + 6)
    result = transactions.check(History([txn("t", a={"x": "1"}, t=(0, 1)), *others, txn("r", r={"x": ""}, t=late)]))
    assert [found["what"] for found in result.findings] == ["G-single-realtime: w#r -rw x-> w#t -rt-> w#r"]


def test_repeated_ids_are_searched_and_unknown_beyond_the_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    twice = [txn("t1", a={"x": "1"}, t=(0, 1)), txn("t2", a={"x": "1"}, t=(2, 3))]
    assert anomalies(*twice, txn("r", r={"x": "11"}, t=(4, 5))) == []
    assert anomalies(*twice, txn("r", r={"x": "1"}, t=(4, 5))) == ["no-order"]
    monkeypatch.setattr(search, "CELLS_MAX", 1)
    result = transactions.check(History([*twice, txn("r", r={"x": "11"}, t=(4, 5))]), at_least=0)
    assert (result.result, "gave up" in result.why) == ("unknown", True)
