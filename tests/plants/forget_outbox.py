"""Index changes that were on their way when a leader went are thrown away by the next one."""

from __future__ import annotations

from cluster.core.partition.index_outbox import SentChange
from cluster.core.probes import Step, intercept
from cluster.core.side import OUTBOX, bounds
from cluster.node.process import Node
from cluster.node.storage.index_sender import GroupSender
from cluster.node.storage.node import StorageNode
from cluster.node.storage.range_reads import read_rows

HELD_BACK_S = 0.5
"""How long a window of changes is held back, so that a change of leaders meets some."""


class Forgetful(GroupSender):
    async def recover(self) -> bool:
        at: bytes | None
        at, end = bounds(OUTBOX)
        while at is not None and self.alive():
            page = await read_rows(self._host, self._replica, at, end)
            if page is None:
                return await super().recover()
            self.outbox.finished += [key for key, _ in page[0]]
            at = page[1]
        self.outbox.recovered([], self._bound)
        return self.alive()


def install(node: Node) -> None:
    async def late(deliver: Step, target: str, window: list[SentChange]) -> bool:
        await node.world.sleep(HELD_BACK_S)
        return await deliver(target, window)

    def make(*arguments: object) -> GroupSender:
        sender = Forgetful(*arguments)
        intercept(sender, "index-deliver", late)
        return sender

    if isinstance(node.role, StorageNode):
        node.role.propagator.make = make
