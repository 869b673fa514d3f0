"""A back-fill sends each item as it was when it was read, although writes have come in between."""

from __future__ import annotations

from typing import Any

from cluster.core.probes import Step, intercept
from cluster.node.process import Node
from cluster.node.replicas.term import Term
from cluster.node.storage.node import StorageNode

HELD_BACK_S = 1.5
"""Between reading an item and sending it on."""


def install(node: Node) -> None:
    async def send(queue: Step, term: Term, *item: Any) -> None:
        await term.sleep(HELD_BACK_S)
        await term.decide([], lambda found: queue(term, *item))

    def late(queue: Step, term: Term, *item: Any) -> None:
        term.spawn(send(queue, term, *item), "stale-backfill")

    if isinstance(node.role, StorageNode):
        intercept(node.role.backfills, "item-backfill", late)
