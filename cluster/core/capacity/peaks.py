"""Tracks the traffic peaks of on-demand tables, which can instantly serve twice their previous peak [P22 §4]."""

from __future__ import annotations

from collections import deque
from math import fsum

from cluster.core.capacity.limits import CapacityBudget

HEADROOM = 2.0
SAMPLES = 3
"""A peak is the mean of so many seconds: one large request is none."""
STEP = 1.1
"""A table grows by a tenth at least, or every record of a steady load would change the catalog."""


class Peak:
    """Tracks an on-demand table's peak traffic since its capacity last grew."""

    def __init__(self, after_s: float) -> None:
        self._after_s = after_s
        self._lately: deque[CapacityBudget] = deque(maxlen=SAMPLES)
        self._wanted = CapacityBudget()
        self._since: float | None = None

    @property
    def pending(self) -> bool:
        """Whether a capacity increase is pending for the table; it happens even if traffic stops."""
        return self._since is not None

    def sample(self, served: CapacityBudget, warm: CapacityBudget, now: float) -> CapacityBudget | None:
        """Record one second's traffic; return the table's new warm throughput if an increase is due."""
        self._lately.append(served)
        reads, writes, _ = (HEADROOM * fsum(each) / SAMPLES for each in zip(*self._lately, strict=True))
        self._wanted = CapacityBudget(max(self._wanted.reads, reads), max(self._wanted.writes, writes))
        if self._wanted.share_of(warm) < STEP:
            self._since = None
        elif self._since is None:
            self._since = now
        if self._since is None or now - self._since < self._after_s:
            return None
        self._since = now
        return self._wanted
