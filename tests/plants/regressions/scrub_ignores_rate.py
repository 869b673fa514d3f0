"""The background scrub looks up a partition's size under the slot at which the last comparison ended.

If writes arrived meanwhile, that slot has no digest. The size counts as zero, and the rate does not delay the next one.
"""

from __future__ import annotations

from cluster.core.probes import Step, intercept
from cluster.node.process import Node
from cluster.node.replicas.replica import Replica
from cluster.node.storage.node import StorageNode


def install(node: Node) -> None:
    if not isinstance(node.role, StorageNode):
        return
    scrubber = node.role.scrubber

    async def hasty(compare: Step, replica: Replica) -> None:
        await compare(replica)
        ended, _, slot = scrubber._compared.get(replica.spec.group, (0, 0, 0))
        if slot and slot not in replica.digests:
            scrubber._compared[replica.spec.group] = (ended, scrubber._config.every_s, slot)

    intercept(scrubber, "replicas-compare", hasty)
