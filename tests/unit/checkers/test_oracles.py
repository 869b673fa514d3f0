"""The history checkers against brute force: no false ``ok``, no false ``failed``, and no needless ``unknown``."""

from collections import Counter
from functools import partial
from random import Random

import pytest

from reports.judges.checkers import durability, linearizability, transactions
from reports.judges.checkers.evidence import History
from tests.helpers.oracles.definitions import durable, linearizable, strictly_serializable
from tests.helpers.oracles.histories import list_history, register_history


def committed_list_history(rng):
    """Without any acknowledged transaction the check rightly says that it had nothing to look at."""
    history = list_history(rng)
    return history if any(each.outcome == "ok" for each in history) else committed_list_history(rng)


CHECKS = {
    "linearizability": (register_history, linearizability.check, linearizable),
    "durability": (register_history, durability.check, durable),
    "transactions": (committed_list_history, partial(transactions.check, at_least=0), strictly_serializable),
}


@pytest.mark.deterministic
@pytest.mark.parametrize("name", CHECKS)
@pytest.mark.parametrize(
    "seeds",
    [pytest.param(range(3_000), id="few"), pytest.param(range(3_000, 103_000), id="many", marks=pytest.mark.slow)],
)
def test_the_checker_agrees_with_brute_force(name, seeds):
    draw, check, oracle = CHECKS[name]
    results = Counter()
    for seed in seeds:
        history = draw(Random(seed))
        result = check(History(history))
        assert result.result == {True: "ok", False: "failed", None: "unknown"}[oracle(history)], (
            seed,
            result.why,
            history,
        )
        results[result.result] += 1
    assert min(results["ok"], results["failed"]) > len(seeds) / 5, results


def test_the_definition_of_durability_asks_less_than_that_of_linearizability():
    found = Counter((linearizable(h), durable(h)) for h in map(register_history, map(Random, range(3_000))))
    assert found[True, False] == found[True, None] == 0
    assert found[False, None] > 10
    assert found[False, True] > 50
