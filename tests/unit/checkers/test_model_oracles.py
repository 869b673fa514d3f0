"""Every model of every workload against brute force."""

from collections import Counter
from random import Random

import pytest

from blackstart.history import Model
from reports.judges.checkers.workloads.registry import BUILT_IN, JOURNEY
from reports.judges.checkers.workloads.verdict import judge
from tests.helpers.oracles.jepsen import random_history
from tests.helpers.oracles.models import ORACLES, STALENESS_NS

# Journeys have an oracle of their own, in tests/unit/journeys.
CASES = [(name, model) for name, workload in BUILT_IN.items() if name != JOURNEY for model in workload.models]
SERIAL = ("serializable", "strict-serializable", "linearizable")


@pytest.mark.deterministic
@pytest.mark.parametrize(("workload", "name"), CASES)
@pytest.mark.parametrize(
    ("seeds", "size"),
    [pytest.param(range(200), 5, id="few"), pytest.param(range(200, 3_200), 6, id="many", marks=pytest.mark.slow)],
)
def test_the_checker_agrees_with_brute_force(workload, name, seeds, size):
    model = Model(name, STALENESS_NS if name == "bounded-staleness" else 0)
    results = Counter()
    for seed in seeds:
        repeats = seed % 3 == 0
        history = random_history(Random(seed), workload, repeats=repeats, size=size)
        result = judge(history, BUILT_IN[workload], model)
        allowed = {{True: "ok", False: "failed", None: "unknown"}[ORACLES[workload](history.calls, name)]}
        if repeats and "txn" in BUILT_IN[workload].value_types and name not in SERIAL:
            allowed.add("unknown")  # where values repeat, only serial orders are searched
        assert result.result in allowed, (seed, result.why, *history.calls)
        results[result.result] += 1
    assert min(results["ok"], results["failed"]) > len(seeds) / 25, results
