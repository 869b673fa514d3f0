"""Index changes that were on their way when a leader went are thrown away by the next one."""

from __future__ import annotations

from cluster.core.partition.index_outbox import SentChange
from cluster.core.probes import Step, intercept
from cluster.node.process import Node
from cluster.node.replicas.term import Term
from cluster.node.storage.indexes.sender import GroupSender
from cluster.node.storage.node import StorageNode

HELD_BACK_S = 0.5
"""How long a window of changes is held back, so that a change of leaders meets some."""


def install(node: Node) -> None:
    async def late(deliver: Step, target: str, window: list[SentChange]) -> bool:
        await node.world.sleep(HELD_BACK_S)
        return await deliver(target, window)

    def start(proceed: Step, term: Term) -> GroupSender:
        async def forget(read: Step) -> list[object]:
            left = await read()
            sender.outbox.finished += [key for key, _ in left]
            return []

        sender = proceed(term)
        intercept(sender, "outbox-read", forget)
        intercept(sender, "index-deliver", late)
        return sender

    if isinstance(node.role, StorageNode):
        intercept(node.role.propagator, "index-sender-start", start)
