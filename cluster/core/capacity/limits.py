"""The limits of partitions and storage nodes, as a topology's ``capacity`` sets them."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import NamedTuple


class CapacityBudget(NamedTuple):
    """Capacity units a second, and bytes stored. As a limit, 0 means that there is none."""

    reads: float = 0.0
    writes: float = 0.0
    bytes: int = 0

    def share_of(self, limit: CapacityBudget) -> float:
        """The highest fraction of ``limit`` that is used, among reads, writes and stored bytes."""
        return max((used / most for used, most in zip(self, limit, strict=True) if most), default=0.0)

    def plus(self, other: CapacityBudget) -> CapacityBudget:
        """The sum of two capacity budgets."""
        return CapacityBudget(self.reads + other.reads, self.writes + other.writes, self.bytes + other.bytes)

    def times(self, factor: float) -> CapacityBudget:
        """This capacity budget multiplied by ``factor``."""
        return CapacityBudget(self.reads * factor, self.writes * factor, int(self.bytes * factor))


PARTITION = CapacityBudget(3000.0, 1000.0, 10 << 30)
"""A partition of DynamoDB [DG]."""

UNLIMITED = CapacityBudget()


@dataclass(frozen=True, slots=True)
class Capacity:
    """Cluster-wide capacity settings: limits of partitions and nodes, bursting, and rebalancing."""

    enforced: bool = False
    """Whether storage nodes throttle. They measure in any case."""
    partition: CapacityBudget = PARTITION
    node: CapacityBudget = UNLIMITED
    """Of a storage node of weight 1. Its writes include those that it takes as a follower."""
    weights: dict[str, float] = field(default_factory=dict)
    """Storage nodes that are larger or smaller than that."""
    burst_s: float = 300.0
    """For how long unused capacity is saved."""
    threshold: float = 0.8
    """The share of its budget above which a node offers replicas to others."""
    peak_after_s: float = 1800.0
    """How long it takes a new peak of an on-demand table to become its previous peak."""

    def of_node(self, name: str) -> CapacityBudget:
        """One storage node's budget."""
        return self.node.times(self.weights.get(name, 1.0))
