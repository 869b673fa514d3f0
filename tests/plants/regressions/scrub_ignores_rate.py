"""The background scrub looks up a partition's size under the slot at which the last comparison ended.

If writes arrived meanwhile, that slot has no digest. The size counts as zero, and the rate does not delay the next one.
"""

from __future__ import annotations

from cluster.node.process import Node
from cluster.node.replicas.replica import Replica
from cluster.node.storage.node import StorageNode
from cluster.node.storage.scrub_service import ScrubService


class _Hasty(ScrubService):
    async def _compare(self, replica: Replica) -> None:
        await super()._compare(replica)
        _, slot = self._compared.get(replica.spec.group, (0, 0))
        if slot and slot not in replica.digests:
            self._compared[replica.spec.group] = (self._host.world.now() + self._config.every_s, slot)


def install(node: Node) -> None:
    if isinstance(node.role, StorageNode):
        node.role.scrubber.__class__ = _Hasty
