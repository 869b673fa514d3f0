"""Copies a parent's rows into its children's B-trees on the same node, while the parent goes on serving.

Rows are read page by page into staging B-trees, and whatever the parent applies meanwhile is written behind them. The
staging trees then replace the children's, and go on following the parent. So at the split the children lack only the
writes of the last moment, which they take over in memory. A child's B-tree counts for nothing until those are in it,
too: its position stays before the birth. No copy is continued after a restart.
"""

from __future__ import annotations

from contextlib import AsyncExitStack
from typing import TYPE_CHECKING

from cluster.core.partition.memtable import Write
from cluster.core.side import META, TXN
from cluster.core.splits.lineage import Split, inherited
from cluster.node.replicas.trees import SNAPSHOT
from cluster.store.btree import Tree
from cluster.store.page_vfs import ImageDamaged

if TYPE_CHECKING:
    from cluster.node.replicas.host import ReplicaHost
    from cluster.node.replicas.replica import Replica

PAGE_PAUSE_S = 0.002
FOLLOW_S = 0.25
"""Between two writes of what the parent has applied, once all pages are copied."""


class SplitCopy:
    """Copies a parent partition's rows into its children's B-trees on one node, for one planned split."""

    def __init__(self, host: ReplicaHost, plan: Split, parent: Replica, children: list[Replica], size: int) -> None:
        self._host = host
        self.plan = plan
        self.parent = parent
        self.size = size
        """Of the parent on disk."""
        self.rows = 0
        """Copied so far."""
        self.ready = False
        """All pages are copied."""
        self._source = parent.tree
        self._trees = {child: child.tree for child in children}
        """Of the children that have not taken their rows yet."""
        self._changed: dict[bytes, bytes | None] = {}
        self._writing: list[Write] = []
        self._own: dict[bytes, bytes | None] = {}
        """Rows that replicas keep in memory."""
        parent.tap = self._changed

    def serves(self, child: Replica) -> bool:
        """Whether a split's copy is still valid for a child. A snapshot installed on either side invalidates it."""
        parent = self.parent
        if parent.closed or parent.damaged or parent.tree is not self._source or parent.tap is not self._changed:
            return False
        replaced = self._trees.get(child) is not child.tree or self._host.transfer.is_taking(child.spec.group)
        return not child.closed and not replaced

    @property
    def wanted(self) -> bool:
        return any(self.serves(child) for child in self._trees)

    async def run(self) -> None:
        """Copy the parent partition's rows, then keep copying its new writes until no child needs them."""
        try:
            await self._copy_pages()
        except ImageDamaged as error:  # of a staging tree; the next request for this split starts another copy
            self._host.world.event("split-copy-failed", group=self.plan.parent.group, why=str(error))
        while self.ready and self.wanted:
            await self._host.world.sleep(FOLLOW_S)
            await self._follow()
        self._trees.clear()
        if self.parent.tap is self._changed:
            self.parent.tap = None

    async def _copy_pages(self) -> None:
        """Fill the staging trees and swap them in. Ends early if a child drops out, since a split needs both."""
        world, trees = self._host.world, self._host.trees
        async with AsyncExitStack() as stack:
            staged = {child: await stack.enter_async_context(trees.staging(child.spec.group)) for child in self._trees}
            at: bytes | None = b""
            while at is not None:
                if not await trees.has_room_for_copy():  # the parent has grown, or another copy has begun
                    world.event("split-copy-failed", group=self.plan.parent.group, why="no room")
                    return
                began = world.now()
                page = await trees.read_rows(self.parent, at, b"") if all(map(self.serves, staged)) else None
                if page is None:
                    return
                # The page is as new as these writes, and later pages will be newer.
                rows = [*(write for write in self._changed.items() if write[0] < at), *page[0]]
                self._changed.clear()
                self._note(rows)
                for child, tree in staged.items():
                    if share := self.share(child, rows):
                        await world.offload(tree.fill, 0, share)
                self.rows, at = self.rows + len(page[0]), page[1]
                await trees.pacer.copied(page[0], took_s=world.now() - began)
                await world.sleep(PAGE_PAUSE_S)
            for child, tree in staged.items():
                if not await self._swap_in(child, tree):
                    return
        self.ready = True

    async def _swap_in(self, child: Replica, staged: Tree) -> bool:
        """Replace a child's B-tree with one that has its rows, and is otherwise the same."""
        offload = self._host.world.offload
        async with child.tree_lock:
            if not self.serves(child):
                return False
            old = child.tree
            try:
                snapshot = await offload(old.meta, SNAPSHOT)
            except ImageDamaged as error:
                self._host.trees.give_up(child, error, "read")
                return False
            await offload(staged.apply, old.position, [], {SNAPSHOT: snapshot})
            self._trees[child] = child.tree = await offload(staged.replace, old)
        return True

    def share(self, child: Replica, rows: list[Write]) -> list[Write]:
        """Those of the parent's rows that are a child's."""
        return inherited(self.plan.child(child.spec.group), rows)

    def hand_to(self, child: Replica, slot: int, birth: list[Write]) -> None:
        """Give a child its stopped parent's last writes, and ``birth``, the writes of its first entry at ``slot``."""
        del self._trees[child]
        last = [*self._writing, *self._changed.items()]
        self._note(last)
        child.rows.underlay(slot, dict([*self.share(child, last), *birth]))
        child.lifecycle.repaired()
        child.learned(slot, {key: row for key, row in self.share(child, [*self._own.items()]) if row is not None})
        self._host.needs_flush(child)

    def _note(self, rows: list[Write]) -> None:
        for key, row in rows:
            if row is None:
                self._own.pop(key, None)
            elif key.startswith((TXN, META)):
                self._own[key] = row

    async def _follow(self) -> None:
        """Give each child its share of what the parent has applied since the last call."""
        self._writing = list(self._changed.items())
        self._changed.clear()
        self._note(self._writing)
        for child, tree in list(self._trees.items()):
            async with child.tree_lock:
                try:
                    if not self.serves(child):
                        self._trees.pop(child, None)
                    elif share := self.share(child, self._writing):
                        await self._host.world.offload(tree.fill, tree.position, share)
                except ImageDamaged as error:
                    self._trees.pop(child, None)
                    self._host.trees.give_up(child, error, "write")
        self._writing = []
