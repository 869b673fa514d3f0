"""The sweep deletes what it saw expired, though it may have been written anew since."""

from __future__ import annotations

from typing import Any

from cluster.core.probes import Step, intercept
from cluster.core.shape import Shape
from cluster.node.process import Node
from cluster.node.replicas.replica import Replica
from cluster.node.storage.node import StorageNode

HELD_BACK_S = 1.5
"""Between seeing and deleting, so that some are written anew in between."""


class Unasked:
    """A replica that deletes whatever the condition."""

    def __init__(self, replica: Replica) -> None:
        self._replica = replica

    def execute(self, command: Any, done: Any) -> None:
        self._replica.execute(command._replace(condition=None), done)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._replica, name)


def install(node: Node) -> None:
    async def hasty(expire: Step, replica: Replica, shape: Shape, rows: tuple[tuple[bytes, bytes], ...]) -> None:
        await node.world.sleep(HELD_BACK_S)
        await expire(Unasked(replica), shape, rows)

    if isinstance(node.role, StorageNode):
        intercept(node.role.expirer, "items-expire", hasty)
