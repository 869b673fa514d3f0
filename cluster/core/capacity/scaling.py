"""Auto scaling by target tracking: provisioned capacity follows what is consumed [DG].

It rises after two minutes above the target, and falls after fifteen well below it. Only what was served counts, so a
table that is throttled grows step by step.
"""

from __future__ import annotations

import math
from collections import deque
from typing import NamedTuple

MINUTE_S = 60.0
MINUTES_UP, MINUTES_DOWN = 2, 15
WELL_BELOW = 0.8
"""Of the target."""


class Policy(NamedTuple):
    """An auto scaling policy for the read or write capacity of a table or global index."""

    minimum: int
    maximum: int
    percent: float
    """Of the provisioned units, so many are to be consumed."""
    scales_in: bool = True
    out_cooldown_s: int = 0
    in_cooldown_s: int = 0


class Tracker:
    """Tracks consumed capacity per minute for one auto scaling policy."""

    def __init__(self, now: float) -> None:
        self._minutes: deque[float] = deque(maxlen=MINUTES_DOWN)
        self._began = self._sampled = now
        self._units = 0.0
        self.scaled_at = -math.inf

    def sample(self, rate: float, now: float) -> None:
        """Record that ``rate`` capacity units a second were consumed since the last sample."""
        self._units += rate * (now - self._sampled)
        self._sampled = now
        if now - self._began >= MINUTE_S:
            self._minutes.append(self._units / (now - self._began))
            self._began, self._units = now, 0.0

    @property
    def peak(self) -> float:
        """The consumption rate of the busiest minute in the scale-in window; infinite until the window is full."""
        return max(self._minutes) if len(self._minutes) == MINUTES_DOWN else math.inf

    def wanted(self, policy: Policy, units: int, now: float, elsewhere: float = 0.0) -> int:
        """The capacity to provision instead of ``units``. ``elsewhere`` is the peak use of others that share it."""
        target, since_s = units * policy.percent / 100, now - self.scaled_at
        latest, peak = list(self._minutes)[-MINUTES_UP:], max(self.peak, elsewhere)
        if len(latest) == MINUTES_UP and min(latest) > target and since_s >= policy.out_cooldown_s:
            units = math.ceil(latest[-1] * 100 / policy.percent)
        elif policy.scales_in and peak < target * WELL_BELOW and since_s >= policy.in_cooldown_s:
            units = math.ceil(peak * 100 / policy.percent)
        return min(max(units, policy.minimum), policy.maximum)
