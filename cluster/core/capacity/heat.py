"""How much is asked of each partition: measured by the replicas that serve it, added up by the control plane."""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple


class Heat(NamedTuple):
    """A partition's load in capacity units a second. Throttled units exceed its cap; a split would serve them."""

    reads: float = 0.0
    writes: float = 0.0
    throttled_reads: float = 0.0
    throttled_writes: float = 0.0
    shed: float = 0.0
    """Units of both kinds that were within the cap, but more than its nodes had room for."""


COLD = Heat()


def total(heats: Iterable[Heat]) -> Heat:
    """Sum the load of several replicas or partitions."""
    return Heat(*map(sum, zip(COLD, *heats, strict=True)))
