"""A group is split while it holds a transaction's record in the format from before splits.

Such a record names no item, so both children inherit it, and one keeps it for ever.
"""

from __future__ import annotations

from functools import partial

from rebinding import rebound

from cluster.core.splits.lineage import Split
from cluster.node.process import Node
from cluster.node.replicas.splits.service import SplitService
from cluster.node.storage.node import StorageNode

_split = rebound(SplitService._split, _awaits_ledger=lambda parent: False)


def install(node: Node) -> None:
    if isinstance(node.role, StorageNode):
        node.rpc.register_async("split-now", partial(_split, node.role.splits), Split)
