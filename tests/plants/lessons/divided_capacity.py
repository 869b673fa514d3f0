"""DynamoDB before global admission control: a partition has its even share of the table's capacity, and its burst."""

from __future__ import annotations

from cluster.core.capacity.buckets import PARTITION, PartitionBuckets
from cluster.core.probes import Step, intercept
from cluster.core.splits.lineage import is_child
from cluster.node.process import Node
from cluster.node.replicas.partitions import Partition

UNLIMITED = 1e9


def install(node: Node) -> None:
    if node.config.role == "router":
        throttle = node.role._throttle  # type: ignore[attr-defined]
        budget = throttle.budget
        throttle.budget = lambda table_id, read_rate, write_rate: budget(table_id, UNLIMITED, UNLIMITED)
    if node.config.role != "storage":
        return
    seen: set[tuple[str, bool]] = set()

    def within_share(refusal: Step, partition: Partition, buckets: PartitionBuckets, write: bool) -> str:
        limit: str = refusal(partition, buckets, write)
        if limit or not buckets._allocated.rate:  # a new table's share is not known yet
            return limit
        group = partition.spec.group
        if is_child(group) and (group, write) not in seen:  # a split creates no saved capacity
            seen.add((group, write))
            buckets._allocated.tokens = buckets.burst = 0.0
        return PARTITION if buckets.bursting and buckets.burst < 1 else ""

    intercept(node.role.admission, "request-admit", within_share)  # type: ignore[attr-defined]
