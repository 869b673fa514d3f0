"""The history for ``check()`` moves to a file, and is read back whole."""

from unittest.mock import Mock

from cluster.serve.decisions import IN_MEMORY_MIN, Decisions, Origin, WitnessedDecision
from cluster.store.content import Spilled


def decision(number, at_s):
    return WitnessedDecision("put", "t", "g", b"%d" % number, Origin("call", str(number)), at_s, None, b"\xff")


def test_old_decisions_leave_memory_and_come_back_in_order():
    decisions, made = Decisions(), [decision(number, number) for number in range(10 * IN_MEMORY_MIN)]
    for number, one in enumerate(made, 1):
        decisions.append(one)
        if number % 1234 == 0:
            assert decisions.read() == made[:number]
    assert decisions.read() == made
    assert len(decisions._recent) < 2 * IN_MEMORY_MIN


def test_decisions_stay_in_memory_if_the_disk_is_full(monkeypatch):
    monkeypatch.setattr(Spilled, "write", Mock(side_effect=OSError("no space")))
    decisions, made = Decisions(), [decision(number, number) for number in range(2 * IN_MEMORY_MIN + 5)]
    for one in made:
        decisions.append(one)
    assert decisions.read() == made


def test_a_decision_that_may_still_get_its_outcome_stays_in_memory():
    decisions, made = Decisions(), [decision(number, 1.0) for number in range(3 * IN_MEMORY_MIN)]
    for one in made:
        decisions.append(one)
    made[0].outcome = "ok"
    assert decisions.read()[0].outcome == "ok"
