"""The checks of a game day on a model of a store: a worse store never gets a better result, nor a weaker promise."""

from collections import Counter
from dataclasses import replace
from itertools import count, pairwise
from random import Random

import pytest

from reports.judges.checkers import durability
from reports.judges.checkers.evidence import History
from reports.judges.checkers.promises import consistency, window
from tests.helpers.oracles.days import WORKLOADS, Day, history_of, plan, random_day, record, worse_days

SEEDS = [pytest.param(range(12), id="few"), pytest.param(range(12, 150), id="many", marks=pytest.mark.slow)]
RANK = {"failed": 0, "unknown": 1, "ok": 2}
MODELS = {
    "register": ("linearizable", "bounded-staleness(1s)", "bounded-staleness(3s)", "eventual"),
    "set": ("linearizable", "eventual"),
    "list-append": ("strict-serializable", "strong-snapshot-isolation", "snapshot-isolation", "read-committed"),
    "queue": ("linearizable", "exactly-once", "at-least-once"),
}
"""Each implies the next."""

pytestmark = [pytest.mark.long, pytest.mark.deterministic, pytest.mark.parametrize("workload", WORKLOADS)]


@pytest.fixture
def checked(tmp_path):
    """The results of consistency and durability for a day."""
    numbers = count()

    def checked(day, model, window_s):
        run, history = plan(day, tmp_path / str(next(numbers)), model, window_s), history_of(day)
        return consistency.check_run(run, history), window.check_run(run, history)

    return checked


def worst(results):
    return min(RANK[result.result] for result in results)


@pytest.mark.parametrize("seeds", SEEDS)
@pytest.mark.parametrize("window_s", [0, 1])
def test_a_worse_store_never_gets_a_better_result(checked, workload, window_s, seeds):
    changes = Counter()
    for seed in seeds:
        rng, day = Random(seed), random_day(seed, workload)
        model = rng.choice(MODELS[workload])
        before = worst(checked(day, model, window_s))
        for worse in worse_days(day, rng):
            after = worst(checked(worse, model, window_s))
            assert after <= before, (model, day, worse)
            changes[after < before] += 1
    assert changes[True], "no flaw made a difference"


@pytest.mark.parametrize("seeds", SEEDS)
def test_a_weaker_promise_never_fails_where_a_stronger_one_passes(checked, workload, seeds):
    for seed in seeds:
        rng, day = Random(seed), random_day(seed, workload)
        model, window_s = rng.choice(MODELS[workload]), rng.choice([0, 1])
        by_model = [worst(checked(day, weaker, window_s)) for weaker in MODELS[workload]]
        by_window = [worst(checked(day, model, longer_s)) for longer_s in (0, 0.5, 1, 60)]
        for stronger, weaker in (*pairwise(by_model), *pairwise(by_window)):
            assert weaker >= stronger, (day, model, window_s, by_model, by_window)


@pytest.mark.parametrize("seeds", SEEDS)
@pytest.mark.parametrize("window_s", [0, 1])
def test_a_store_that_only_delays_is_never_said_to_lose(checked, workload, window_s, seeds):
    refuted = 0
    for seed in seeds:
        day = Day(seed, workload, lag_s=1.5, unanswered=0.3 * (seed % 2), blind=seed % 3 > 0)
        kept, durable = checked(day, MODELS[workload][0], window_s)
        assert (durable.found, durability.check(history_of(day)).found) == (0, 0), day
        assert "lost" not in [finding["anomaly"] for finding in kept.findings], day
        refuted += kept.result == "failed"
    assert refuted > len(seeds) / 2


@pytest.mark.parametrize("seeds", SEEDS)
def test_a_store_that_loses_only_what_it_may_does_not_fail(checked, workload, seeds):
    excused = 0
    for seed in seeds:
        loses_s, model = Random(seed).choice([0.9, 6]), Random(seed).choice(MODELS[workload])
        day = Day(seed, workload, loses_s=loses_s, unanswered=0.3 * (seed % 2), blind=seed % 3 > 0)
        results = checked(day, model, loses_s + 0.1)
        # A dequeue that a crash leaves unanswered may have taken a message.
        assert worst(results) >= RANK["unknown" if workload == "queue" else "ok"], (day, model, results)
        excused += any(result.excused for result in results)
    assert excused > len(seeds) / 3


@pytest.mark.excuse("loss-window")
@pytest.mark.parametrize("seeds", SEEDS)
def test_no_window_excuses_a_value_that_nobody_wrote(checked, workload, seeds):
    for seed in seeds:
        day = Day(seed, workload, loses_s=0.9, invents=frozenset({20 + seed % 8}))
        if any("ghost" in str(operation.observed) for operation in history_of(day).operations):
            assert checked(day, Random(seed).choice(MODELS[workload]), 60)[0].result == "failed", day


def test_a_day_that_is_stored_has_the_same_results(checked, tmp_path, workload):
    day, model = replace(random_day(1, workload), loses_s=2.5), MODELS[workload][0]
    run = record(day, tmp_path / "stored", model, 1)
    history = History.read(run.history)
    stored = (consistency.check_run(run, history), window.check_run(run, history))
    assert [(one.result, one.found) for one in stored] == [(one.result, one.found) for one in checked(day, model, 1)]
