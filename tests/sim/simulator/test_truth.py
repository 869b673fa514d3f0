"""The invariants' record of the entries that were on a disk."""

from __future__ import annotations

import random
from itertools import product

import pytest

from cluster.core.paxos.ballot import Ballot
from cluster.sim.truth import EntrySet

BALLOTS = [Ballot(1, 1), Ballot(1, 2), Ballot(2, 1)]
SLOTS = 40


@pytest.mark.parametrize("seed", range(10))
def test_an_entry_set_agrees_with_a_set_through_gaps_and_repetitions(seed: int) -> None:
    rng, entries, expected = random.Random(seed), EntrySet(), set()
    for _ in range(12):
        first, ballot = rng.randrange(SLOTS), rng.choice(BALLOTS)
        for slot in range(first, min(SLOTS, first + rng.randint(1, 6))):
            entries.add(slot, ballot)
            expected.add((slot, ballot))
        assert {entry for entry in product(range(-1, SLOTS + 1), BALLOTS) if entry in entries} == expected
