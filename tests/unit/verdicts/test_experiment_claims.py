"""The verdict on a journal of Chaos Toolkit, whose own status is 'completed' whatever happened."""

import random

import pytest

from chaos.commands.operating.journal_claims import decision_on
from tests.helpers.in_process.verdicts import RANK


def state(met):
    return {"steady_state_met": met, "probes": [{"activity": {"name": "shop"}}]}


def run(kind="action", provider="python", status="succeeded", code=0):
    activity = {"type": kind, "name": "pull the plug", "provider": {"type": provider}}
    return {"activity": activity, "status": status, "output": {"status": code}}


def journal(before=True, during=(), after=True, method=None, rollbacks=(), status="completed"):
    states = {"before": state(before), "during": [state(met) for met in during], "after": state(after)}
    return {"status": status, "steady_states": states, "run": method or [run()], "rollbacks": list(rollbacks)}


@pytest.mark.parametrize(
    ("changes", "word"),
    [
        ({}, "passed"),
        ({"after": False}, "failed"),
        ({"during": [True, False, True]}, "failed"),
        ({"before": False}, "invalid"),
        ({"method": [run(status="failed")]}, "invalid"),
        ({"method": [run(provider="process", code=1)]}, "invalid"),
        ({"method": [run(provider="http", code=404)]}, "invalid"),
        ({"method": [run(), run("probe", "http", code=503)]}, "passed"),
        ({"rollbacks": [run(status="failed")]}, "invalid"),
        ({"status": "interrupted"}, "interrupted"),
    ],
)
def test_the_word(changes, word):
    assert decision_on(journal(**changes)).word == word


def test_an_action_that_may_fail_can_be_accepted_but_a_method_that_never_ran_cannot():
    failing = journal(method=[run(status="failed")])
    assert "[untested:action:pull-the-plug]" in decision_on(failing).sentence
    assert decision_on(failing, ["untested:action:pull-the-plug"]).word == "passed"
    assert decision_on(journal(before=False), ["untested:steady-state:before"]).word == "aborted"


def test_an_experiment_without_a_hypothesis_says_that_it_has_none():
    decision = decision_on(journal() | {"steady_states": {"before": None, "during": [], "after": None}})
    assert decision.sentence == "The experiment passed: its actions ran; left out: steady-state."


def test_one_more_failure_never_improves_the_verdict():
    failures = {
        "during": [True, False],
        "after": False,
        "method": [run(), run(status="failed")],
        "rollbacks": [run(status="failed")],
        "status": "failed",
    }
    rng = random.Random(1)
    for _ in range(50):
        changes, before = {}, "passed"
        for name in rng.sample(sorted(failures), len(failures)):
            changes[name] = failures[name]
            after = decision_on(journal(**changes)).word
            assert after != "passed"
            assert RANK[after] <= RANK[before], changes
            before = after
