"""The background scrub looks up a partition's size under the slot at which the last comparison ended.

If writes arrived meanwhile, that slot has no digest. The size counts as zero, and the rate does not delay the next one.
"""

from __future__ import annotations

from cluster.core.probes import Step, intercept
from cluster.node.process import Node
from cluster.node.replicas.partitions import Partition
from cluster.node.storage.node import StorageNode


def install(node: Node) -> None:
    if not isinstance(node.role, StorageNode):
        return
    scrubber = node.role.scrubber

    async def hasty(compare: Step, partition: Partition) -> None:
        await compare(partition)
        ended, _, slot = scrubber._compared.get(partition.spec.group, (0, 0, 0))
        if slot and slot not in partition.digests:
            scrubber._compared[partition.spec.group] = (ended, scrubber._config.every_s, slot)

    intercept(scrubber, "replicas-compare", hasty)
