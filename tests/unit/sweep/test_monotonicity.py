"""An application that behaves worse never gets a better verdict from a sweep."""

import random
from collections import Counter
from dataclasses import dataclass, replace
from math import inf

from blackstart.sweep.results import claims_of, conclude
from blackstart.sweep.runs import Call, Origin, Run
from blackstart.sweep.search import Sweep

RANK = {"failed": 0, "invalid": 1, "passed": 2}
CALLS = [Call(str(line), "PutItem", "{}", Origin((f"shop.py:{line}",), "application")) for line in (1, 2)]
REPEATS = range(3)


@dataclass(frozen=True)
class Behaviour:
    """What an application does when one of its calls returns an error, because of one fault."""

    fault: str
    nth: int
    generated: str
    """What else it stores: ``nothing``, an ``id`` or the ``time``."""
    error: str
    """What becomes of the error: it is ``handled``, ``raised`` or ``printed``."""
    hangs: bool = False
    fails: frozenset = frozenset()
    """The repeats of the fault in which the test fails."""
    twice: frozenset = frozenset()
    wrong: frozenset = frozenset()
    afterwards: frozenset = frozenset()
    """What all later runs do: they ``refuse`` to make calls, ``fail`` at the end, or leave a ``wrong`` item."""


class Application:
    def __init__(self, behaviour):
        self.behaviour = behaviour
        self.runs = 0
        self.disturbed = 0

    def run(self, trial):
        self.runs += 1
        behaviour = self.behaviour
        damage = behaviour.afterwards if self.disturbed else frozenset()
        if "refuse" in damage:
            return Run(failure="the breaker is open")
        generated = {"nothing": 0, "id": self.runs, "time": 1_700_000_000 + self.runs // 4}[behaviour.generated]
        item = {"state": {"S": "paid"}, "generated": {"N": str(generated)}}
        run = Run(list(CALLS), [{"table": "orders", "before": None, "after": item}], hit=trial is not None)
        if "wrong" in damage:
            item["state"] = {"S": "lost"}
        if "fail" in damage:
            run.failure = "assert False"
        if trial is not None and (trial.fault, trial.nth) == (behaviour.fault, behaviour.nth):
            self.misbehave(run, item)
            self.disturbed += 1
        return run

    def misbehave(self, run, item):
        behaviour = self.behaviour
        run.calls[behaviour.nth - 1] = CALLS[behaviour.nth - 1]._replace(failed=True)
        if self.disturbed in behaviour.twice:
            run.problems = ["PutItem did its work twice"]
        if self.disturbed in behaviour.wrong:
            item["state"] = {"S": f"wrong {self.disturbed}"}
        if behaviour.hangs:
            run.failure = "still running"
        elif self.disturbed in behaviour.fails:
            run.failure = "assert False"
        elif behaviour.error != "handled":
            run.failure = "ClientError"
            run.error_reported = behaviour.error == "raised"
            run.error_printed = behaviour.error == "printed"


def word_for(behaviour):
    application = Application(behaviour)
    outcome = Sweep("cut-after,conflict", inf).search(application.run(None), application.run, lambda text: None)
    return conclude(claims_of("test_it", outcome)).word


def worse(behaviour):
    """All behaviours that are one step worse."""
    for repeat in REPEATS:
        yield replace(behaviour, fails=behaviour.fails | {repeat})
        yield replace(behaviour, twice=behaviour.twice | {repeat})
        yield replace(behaviour, wrong=behaviour.wrong | {repeat})
    for damage in ("refuse", "fail", "wrong"):
        yield replace(behaviour, afterwards=behaviour.afterwards | {damage})
    yield replace(behaviour, hangs=True)


def test_worse_behaviour_never_gets_a_better_verdict():
    chance = random.Random(56)
    steps = Counter()
    for _ in range(20):
        behaviour = Behaviour(
            fault=chance.choice(["cut-after", "conflict"]),
            nth=chance.choice([1, 2]),
            generated=chance.choice(["nothing", "id", "time"]),
            error=chance.choice(["handled", "handled", "raised", "printed"]),
        )
        for _ in range(4):
            word = word_for(behaviour)
            successors = list(worse(behaviour))
            for successor in successors:
                next_word = word_for(successor)
                assert RANK[next_word] <= RANK[word], (behaviour, word, successor, next_word)
                steps[word, next_word] += 1
            behaviour = chance.choice(successors)
    assert len(steps) == 6, f"some kind of step was never taken: {steps}"
