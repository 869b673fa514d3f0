"""Divides one workload among the drivers of several zones, which do not talk to each other. Pure.

Each generates the whole sequence from the same seed, and performs every n-th operation. So values stay unique, and all
move on to new keys at about the same time. Otherwise a zone that was cut off would read keys that nobody else writes.
"""

from __future__ import annotations

from random import Random

from blackstart.client import Invocation
from blackstart.workload import Workload
from loadgen.recorder import Orders


class WorkloadShare:
    """One zone's share of a workload: every n-th operation of the sequence that all zones generate."""

    def __init__(self, workload: Workload, orders: Orders) -> None:
        self._workload = workload
        self._parts = len(orders.zones)
        self._part = orders.zones.index(orders.zone)
        self._shared_random = Random(orders.seed)
        self._own_random = Random(f"{orders.seed}/{orders.zone}")
        """For the reads through read-only nodes, which must leave the shared sequence alone."""

    def next(self, skipped: int, *, read_only: bool) -> Invocation:
        """The operation for an arrival, after so many that were not served."""
        if read_only:
            return self._workload.next(self._own_random, read_only=True)
        if self._parts > 1:  # keep in step with the other zones
            for _ in range(skipped * self._parts):
                self._workload.next(self._shared_random)
        turn = [self._workload.next(self._shared_random) for _ in range(self._parts)]
        return turn[self._part]
