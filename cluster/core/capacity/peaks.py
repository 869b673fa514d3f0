"""An on-demand table takes at once twice its previous peak [P22 §4]; here a peak becomes the previous one."""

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
    """One table's traffic since it last grew."""

    def __init__(self, after_s: float) -> None:
        self._after_s = after_s
        self._lately: deque[CapacityBudget] = deque(maxlen=SAMPLES)
        self._wanted = CapacityBudget()
        self._since: float | None = None

    @property
    def pending(self) -> bool:
        """Whether the table will grow, even if it is not used any more."""
        return self._since is not None

    def sample(self, served: CapacityBudget, warm: CapacityBudget, now: float) -> CapacityBudget | None:
        """Take what was served in a second; returns what the table is to be warm for, once that is due."""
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
