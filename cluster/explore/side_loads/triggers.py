"""Watches probes during a fault schedule: fires the triggers of actions, and records what was reached under which
fault."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from cluster.explore.scenario import ANY_STEP
from cluster.sim.simulation import Simulation

LATELY_S: Final = 1.2
"""Longer than the intervals of heartbeats and reports, so that those are not taken for steps."""
AFTERMATH_S: Final = 1.0
"""A fault counts as active for this long after its end: recovery is part of it."""


@dataclass(slots=True, eq=False)
class Armed:
    """An action that waits for a probe."""

    probe: str
    hits_left: int
    action: Callable[[str], None]
    accepts: Callable[[str], bool]
    """Whether a node may fire it. If the node of the last hit may not, it waits for the next."""


class Triggers:
    """A listener of probes. Actions that fire wait in ``fired``, because a listener must not act on the cluster."""

    def __init__(self, sim: Simulation) -> None:
        self._sim = sim
        self.hits: Counter[str] = Counter()
        self.reached: dict[tuple[str, str], float] = {}
        """When each pair of a probe and an active kind of fault first occurred."""
        self.armed: list[Armed] = []
        self.fired: list[tuple[Callable[[str], None], str]] = []
        """Actions, each with the node that hit its probe."""
        self._last_s: dict[str, float] = {}
        self._active: dict[str, float] = {}
        """Until when, by kind of fault."""
        self._injected_s = -math.inf

    def injected(self, kind: str, for_s: float) -> None:
        """Note that a fault is active from now on."""
        self._injected_s = now = self._sim.now
        self._active[kind] = max(self._active.get(kind, 0.0), now + for_s + AFTERMATH_S)

    def __call__(self, node: str, probe: str, subject: object) -> None:
        now, last_s = self._sim.loop.now_s, self._last_s.get(probe, -math.inf)
        self._last_s[probe] = now
        self.hits[probe] += 1
        if last_s <= self._injected_s:  # a later hit cannot make a new pair
            for kind, until_s in self._active.items():
                if now < until_s:
                    self.reached.setdefault((probe, kind), now)
        for armed in self.armed[:] if self.armed else ():
            if armed.probe == probe or (armed.probe == ANY_STEP and now - last_s > LATELY_S):
                armed.hits_left -= 1
                if armed.hits_left <= 0 and armed.accepts(node):
                    self.armed.remove(armed)
                    self.fired.append((armed.action, node))
