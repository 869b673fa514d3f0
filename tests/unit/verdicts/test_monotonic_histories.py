"""A store that behaves worse never gets a better verdict, from a game day with promises or from ``check``."""

import json
from collections import Counter
from itertools import count
from random import Random

import pytest

from chaos import cli
from reports.judges.judge import gather, judge
from tests.helpers.in_process.verdicts import RANK
from tests.helpers.oracles.days import random_day, record, worse_days

MODELS = {
    "register": ("linearizable", "eventual"),
    "set": ("linearizable", "eventual"),
    "list-append": ("strict-serializable", "read-committed"),
    "queue": ("exactly-once", "at-least-once"),
}
"""A stronger and a weaker model of each workload."""
WORDS = {0: "passed", 1: "failed", 3: "invalid"}

pytestmark = pytest.mark.long


@pytest.fixture(params=["game day", "game day with a window", "check"])
def rank_of(request, tmp_path, capsys):
    numbers = count()

    def rank_of(day, model):
        run = record(day, tmp_path / str(next(numbers)), model, window_s=1 if "window" in request.param else 0)
        if request.param != "check":
            return RANK[judge(gather(run), ended="completed").verdict]
        code = cli.run(["check", str(run.path), f"--model={model}", f"--workload={day.workload}", "--json"])
        (claim,) = json.loads(capsys.readouterr().out)["claims"]
        assert (claim["state"] == "held") == (code == 0)
        return RANK[WORDS[code]]

    return rank_of


def test_a_worse_store_never_does_better_nor_a_weaker_promise_worse(rank_of):
    changes = Counter()
    for workload, (stronger, weaker) in MODELS.items():
        for seed in range(5):
            day = random_day(seed, workload)
            before = rank_of(day, stronger)
            assert rank_of(day, weaker) >= before, day
            for worse in worse_days(day, Random(seed)):
                after = rank_of(worse, stronger)
                assert after <= before, worse
                changes[after < before] += 1
    assert changes[True], "no flaw made a difference"
