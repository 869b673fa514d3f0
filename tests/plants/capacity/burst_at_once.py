"""Every partition that has saved tokens bursts, however empty the buckets of its nodes are."""

from __future__ import annotations

from cluster.core.capacity.buckets import OVERLOADED_S, PARTITION, PartitionBuckets
from cluster.core.probes import Step, intercept
from cluster.node.process import Node
from cluster.node.replicas.partitions import Partition


def install(node: Node) -> None:
    if node.config.role != "storage":
        return
    admission = node.role.admission  # type: ignore[attr-defined]

    def planted(refusal: Step, partition: Partition, buckets: PartitionBuckets, write: bool) -> str:
        limit: str = refusal(partition, buckets, write)
        overloaded = admission.node_buckets[write].level_s(node.world.now()) <= OVERLOADED_S
        return "" if limit != PARTITION and buckets.burst > 0 and not overloaded else limit

    intercept(admission, "request-admit", planted)
