"""Divides one workload among the drivers of several zones, which do not talk to each other. Pure.

Each generates the whole sequence from the same seed, and performs every n-th operation. So values stay unique, and all
move on to new keys at about the same time. Otherwise a zone that was cut off would read keys that nobody else writes.
"""

from __future__ import annotations

from copy import copy
from random import Random

from loadgen.custom.objects import ObjectWorkload
from loadgen.custom.plugin import PluginCall
from loadgen.custom.recorder import Orders
from loadgen.custom.workload import PluginWorkload


class WorkloadShare:
    def __init__(self, workload: PluginWorkload | ObjectWorkload, orders: Orders) -> None:
        self._workload, self._parts, self._part = workload, len(orders.zones), orders.zones.index(orders.zone)
        self._reader = copy(workload)
        """Shares the workload's current keys, but leaves its sequence alone."""
        self._reader.rng = Random(f"{orders.seed}/{orders.zone}")

    def next(self, skipped: int, *, read_only: bool) -> PluginCall:
        """The operation for an arrival, after so many that were not served."""
        if read_only:
            return self._reader.next(read_only=True)
        for _ in range(skipped * self._parts if self._parts > 1 else 0):
            self._workload.next()
        return [self._workload.next() for _ in range(self._parts)][self._part]
