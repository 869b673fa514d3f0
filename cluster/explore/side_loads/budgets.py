"""Storage nodes with so small a budget that they throttle, and give replicas away."""

from __future__ import annotations

from random import Random

from cluster.core.capacity.limits import Capacity, CapacityBudget
from cluster.explore.scenario import ZONES, Scenario
from cluster.node.process import Node
from cluster.node.storage.node import StorageNode

LARGER = {f"storage-{zone}{number}": 3.0 for zone in ZONES for number in (2, 3)}
"""Capacity weights, so that a replica that overloads a node can move to a larger one."""


def capacity_of(scenario: Scenario) -> Capacity | None:
    if not scenario.balancing:
        return Capacity(burst_s=2.0) if scenario.api else None
    writes = scenario.rate * Random(f"{scenario.seed}/explore/budget").choice([0.4, 1.0, 2.0])
    return Capacity(enforced=True, node=CapacityBudget(writes=writes), weights=LARGER, threshold=0.1)


def end_overload(node: Node, after_s: float) -> None:
    """Stop throttling when the other faults end, since writes must then succeed. Balancing still uses the budget."""

    def lift() -> None:
        if isinstance(node.role, StorageNode):
            node.role.admission.node_buckets[True].rate = 0.0

    node.world.call_at(node.world.now() + max(0.0, after_s), lift)
