"""Coverage feedback: keeps scenarios that reach a new pair of probe and active fault, and mutates them.

A simulation is deterministic, so a mutant runs exactly like its parent up to its first change. An action that is added
at a probe which the parent hit is therefore certain to fire, however rare the state in which that happened.
"""

from __future__ import annotations

import math
from collections import Counter
from random import Random
from typing import Final, NamedTuple

from msgspec.structs import replace

from cluster.explore import features
from cluster.explore.generator import DRAWN, Draw, strike, with_method
from cluster.explore.play import ScenarioOutcome
from cluster.explore.scenario import Action, Scenario, Trigger

ACTIONS_MAX: Final = 40
"""Larger scenarios are not mutated further."""
AFTERWARDS_S: Final = (0.5, 5.0)
"""How long a mutant's faults go on after its probe."""


class _Example(NamedTuple):
    scenario: Scenario
    at_s: float
    cost: int


class Corpus:
    """For each pair of probe and fault, the cheapest scenario that has reached it."""

    def __init__(self, seed: int) -> None:
        self._rng = Random(f"{seed}/explore/feedback")
        self._examples: dict[str, dict[str, _Example]] = {}
        self._runs: Counter[str] = Counter()
        """By probe: the runs that hit it, or were meant to."""

    def __len__(self) -> int:
        return sum(map(len, self._examples.values()))

    def add(self, scenario: Scenario, outcome: ScenarioOutcome) -> None:
        """Learn from a run. One that failed is not kept: its mutants would find the same bug again."""
        self._runs.update({probe for probe, _, _ in outcome.reached})
        if outcome.finding is not None or len(scenario.method) > ACTIONS_MAX:
            return
        for probe, fault, at_s in outcome.reached:
            if 0 <= at_s < scenario.safety_s:
                examples = self._examples.setdefault(probe, {})
                if fault not in examples or outcome.messages < examples[fault].cost:
                    examples[fault] = _Example(scenario, at_s, outcome.messages)

    def mutant(self) -> Scenario:
        """Choose a probe, preferably a rare and cheap one, and change what happens there in one of its scenarios."""
        rng = self._rng
        costs = {probe: min(one.cost for one in found.values()) for probe, found in self._examples.items()}
        (probe,) = rng.choices(list(costs), [1 / (self._runs[probe] * cost) for probe, cost in costs.items()])
        self._runs[probe] += 1
        examples = list(self._examples[probe].values())
        ((parent, at_s, _),) = rng.choices(examples, [1 / example.cost for example in examples])
        at, draw = math.floor(at_s * 1e6) / 1e6, Draw.of(parent, rng)
        end = round(at + draw.seconds(*AFTERWARDS_S), 3)
        method = [it for it in parent.method if it.at <= at or (it.at < end and rng.random() < 0.5)]
        method.append(replace(_action(parent, draw), at=at, when=Trigger(probe)))
        for _ in range(rng.randint(0, 2)):
            method.append(replace(_action(parent, draw), at=at, when=draw.step(12)))
        return with_method(replace(parent, safety_s=end), method)


def _action(scenario: Scenario, draw: Draw) -> Action:
    """Generate a fault, or an operation of one of the scenario's features."""
    rng = draw.rng
    if rng.random() < 0.5:
        return strike(draw)
    return rng.choice([*features.more_actions(scenario, rng), DRAWN[rng.choice(list(DRAWN))](draw)])
