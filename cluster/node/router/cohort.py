"""Requests that arrive together take each of their steps together: cohort scheduling [LP02].

A request runs through more code than a core's caches and branch predictor hold, so the next one finds little of use in
them. One step does fit, and is quicker for every request after the first.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import zip_longest

from cluster.world import World

ABREAST_MAX = 32
"""More gain nothing, and each holds its parsed body meanwhile."""

Steps = Iterator[None]
"""One piece of work: a generator that yields between its steps. What it raises is a bug, and ends the node."""


class Cohort:
    """Runs similar work items in lockstep: each takes one step, in arrival order, with nothing else in between."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._joined: list[Steps] = []

    def join(self, work: Steps) -> None:
        """Queue work to run at the end of this event loop iteration, without waiting for a batch to fill."""
        if not self._joined:
            self._world.soon(self._run)
        self._joined.append(work)

    def _run(self) -> None:
        joined, self._joined = self._joined, []
        for first in range(0, len(joined), ABREAST_MAX):
            for _ in zip_longest(*joined[first : first + ABREAST_MAX]):
                pass
