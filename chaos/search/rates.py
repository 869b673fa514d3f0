"""What counted plays prove: whether faults cause a violation, and how often a playbook must be repeated. Pure."""

from __future__ import annotations

import math
from functools import cache
from typing import NamedTuple

SIGNIFICANCE = 0.01
MISS = 0.05
"""The chance that a true rate is below its bound, and that all repeats pass at that bound."""
BISECTIONS = 40


class Recurrence(NamedTuple):
    """How many plays of one schedule have shown a violation."""

    failed: int = 0
    played: int = 0

    def plus(self, *, has_failed: bool) -> Recurrence:
        return Recurrence(self.failed + has_failed, self.played + 1)

    @property
    def hope(self) -> float:
        """The rate if the next play fails, which is 1 for a schedule that has never passed."""
        return (self.failed + 1) / (self.played + 1)

    @property
    def estimate(self) -> float:
        """The rate by Laplace's rule of succession, which prefers 5 of 6 to 1 of 1."""
        return (self.failed + 1) / (self.played + 2)


def fisher_p(with_faults: Recurrence, without: Recurrence) -> float:
    """Fisher's one-sided exact test: the chance of so many failures with faults, if faults made no difference."""
    failed = with_faults.failed + without.failed
    as_extreme = range(with_faults.failed, failed + 1)
    ways = sum(math.comb(with_faults.played, count) * math.comb(without.played, failed - count) for count in as_extreme)
    return ways / math.comb(with_faults.played + without.played, failed)


def is_significant(with_faults: Recurrence, without: Recurrence) -> bool:
    return fisher_p(with_faults, without) <= SIGNIFICANCE


@cache
def lower_bound(tally: Recurrence) -> float:
    """The one-sided 95 % confidence bound of the rate (Clopper and Pearson, 1934), for a tally with a failure."""
    low, high = 0.0, 1.0
    for _ in range(BISECTIONS):
        rate = (low + high) / 2
        if _chance_of_at_least(tally, rate) < MISS:
            low = rate
        else:
            high = rate
    return low


def _chance_of_at_least(tally: Recurrence, rate: float) -> float:
    counts = range(tally.failed, tally.played + 1)
    return sum(math.comb(tally.played, count) * rate**count * (1 - rate) ** (tally.played - count) for count in counts)


def repeats_for(tally: Recurrence) -> int | None:
    """The fewest plays of which one fails with a chance of 95 %, at the rate's lower bound. None without a failure."""
    if not tally.failed:
        return None
    return math.ceil(math.log(MISS) / math.log(1 - lower_bound(tally)))
