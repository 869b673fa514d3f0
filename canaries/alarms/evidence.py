"""Weighs whether requests go worse than usual, and whether that is over. Pure.

Each reading's requests have a weight: the logarithm of how much likelier they are in trouble than without it. The sum
of the weights since it was last zero (Page's cumulative sum) is the evidence, so a busy route is judged in seconds, and
a rare one when it has had enough requests. Chance is not the only excuse, though: a deploy fails all requests for some
seconds. So heavy readings are set aside, and count only if they go on for longer, or keep coming back.
"""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from canaries.alarms.health import BURST_S, BURSTS, BURSTS_WITHIN_S
from reports.judges.harm.chance import TIMES_USUAL, probability_of, weight_of

ENOUGH: Final = 12.0
"""At the very limit of what is tolerated, chance reaches it once in some 160,000 tries."""
READING_MAX: Final = ENOUGH / 4
"""A burst can touch three readings."""
RECOVERED: Final = 3 * READING_MAX
HEAVY_SHARE: Final = 0.5
HEAVY_WEIGHT: Final = 2 * ENOUGH
BAD_MIN: Final = 3
"""Fewer bad requests are no burst, and one more are the least that fire."""
CHANCE: Final = 1e-7
"""A month has some ten million requests in which a few bad ones could come in a row."""
BURST_CHANCE: Final = 1e-4
DOWN_S: Final = 25.0
DOWN_BAD_MIN: Final = 20
"""With so many, the share of bad requests tells for how much of a reading it was down."""
WORST_SHARE: Final = 0.9


class Sample(NamedTuple):
    """Some requests, as one concern sees them. Samples add up."""

    requests: float = 0.0
    bad: float = 0.0
    tolerated: float = 0.0
    """How many bad ones would be no trouble."""
    weight: float = 0.0

    @classmethod
    def of(cls, requests: float, bad: float, tolerated_share: float, trouble_share: float) -> Sample:
        return cls(requests, bad, requests * tolerated_share, weight_of(bad, requests, trouble_share, tolerated_share))

    @property
    def share(self) -> float:
        return self.bad / self.requests if self.requests else 0.0

    @property
    def chance(self) -> float:
        """The probability of so many bad ones, if all goes as usual."""
        return probability_of(self.bad, self.requests, self.tolerated / self.requests / TIMES_USUAL)

    @property
    def is_heavy(self) -> bool:
        return self.weight >= HEAVY_WEIGHT or (self.weight > 0 and self.share >= HEAVY_SHARE)


def sum_of(samples: Iterable[Sample]) -> Sample:
    return Sample(*map(sum, zip(*samples, strict=True)))


@dataclass(slots=True)
class _Run:
    """Heavy readings in a row."""

    began_s: float
    """The end of the first: only by then is it certain that something has gone wrong."""
    sample: Sample = field(default_factory=Sample)
    readings: int = 0
    down_s: float = 0.0
    least_s: float = 0.0
    """For how long it has certainly lasted."""

    def add(self, sample: Sample, begin_s: float, end_s: float) -> None:
        self.sample = sum_of([self.sample, sample])
        self.readings += 1
        self.down_s += sample.share * (end_s - begin_s)
        self.least_s = begin_s - self.began_s

    @property
    def is_burst(self) -> bool:
        return self.sample.bad >= BAD_MIN and self.sample.chance <= BURST_CHANCE

    @property
    def is_trouble(self) -> bool:
        """Whether it is neither chance nor a burst."""
        requests, bad, _, _ = self.sample
        if round(bad) <= BAD_MIN or self.sample.chance > CHANCE:
            return False
        # Two scrapes of a metric, a minute apart, may share one burst.
        has_lasted = self.least_s > BURST_S and (self.readings > 2 or bad == requests)
        return has_lasted or (self.down_s >= DOWN_S and bad >= DOWN_BAD_MIN)


class Evidence:
    """What speaks for trouble, from the readings that have had requests."""

    def __init__(self) -> None:
        self._weight = 0.0
        self._began_s = math.inf
        self._run: _Run | None = None
        self._bursts_s: deque[float] = deque(maxlen=BURSTS - 1)
        self.has_ended_burst = False
        """Whether the newest reading has."""

    @property
    def is_calm(self) -> bool:
        return not self._weight and self._run is None

    def take(self, sample: Sample, begin_s: float, end_s: float) -> float | None:
        """Returns since when there is trouble, once that is certain."""
        self.has_ended_burst = False
        if sample.is_heavy:
            run = self._run = self._run or _Run(end_s)
            run.add(sample, begin_s, end_s)
            return run.began_s if run.is_trouble or self._is_last_burst(run) else None
        self._end_run()
        self._add(min(sample.weight, READING_MAX), end_s)
        return self._began_s if self._weight >= ENOUGH else None

    def _is_last_burst(self, run: _Run) -> bool:
        recent = [at_s for at_s in self._bursts_s if run.began_s - at_s <= BURSTS_WITHIN_S]
        return run.is_burst and len(recent) == BURSTS - 1

    def _end_run(self) -> None:
        run, self._run = self._run, None
        if run is None:
            return
        if run.is_burst:
            self._bursts_s.append(run.began_s)
            self.has_ended_burst = True
        else:
            self._add(min(run.sample.weight, run.readings * READING_MAX), run.began_s)

    def _add(self, weight: float, at_s: float) -> None:
        if not self._weight:
            self._began_s = at_s
        self._weight = min(max(0.0, self._weight + weight), ENOUGH)


class Recovery:
    """What speaks for the end of trouble. The worse it was, the fewer good requests that takes."""

    def __init__(self, trouble: Sample, assumed_share: float) -> None:
        """``assumed_share`` stands in while no trouble has been seen, as after a restart."""
        self._since_begin = trouble
        self._share = trouble.share or assumed_share
        self._weight = 0.0

    def take(self, sample: Sample) -> bool:
        """Returns whether it is over."""
        if self._since_begin.bad or sample.weight > 0:
            self._since_begin = sum_of([self._since_begin, sample])
        if sample.weight > 0:
            self._share, self._weight = self._since_begin.share, max(0.0, self._weight - sample.weight)
            return False
        tolerated = sample.tolerated / sample.requests
        against = -weight_of(sample.bad, sample.requests, max(tolerated, min(self._share, WORST_SHARE)), tolerated)
        self._weight += min(max(against, -sample.weight), READING_MAX)
        return self._weight >= RECOVERED
