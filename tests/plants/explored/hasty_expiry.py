"""The sweep deletes what it saw expired, though it may have been written anew since."""

from __future__ import annotations

from cluster.core.commands import Command
from cluster.core.probes import Step, intercept
from cluster.node.process import Node
from cluster.node.replicas.term import Term
from cluster.node.storage.node import StorageNode

HELD_BACK_S = 1.5
"""Between seeing and deleting, so that some are written anew in between."""


def install(node: Node) -> None:
    async def hasty(remove: Step, term: Term, command: Command) -> None:
        await node.world.sleep(HELD_BACK_S)
        await remove(term, command._replace(condition=None))

    if isinstance(node.role, StorageNode):
        intercept(node.role.expirer, "item-expire", hasty)
