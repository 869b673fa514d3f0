"""The leader of a new group writes the items of a restore or an import.

They take the way of every write, so the new table's indexes are derived from them, whatever indexes the source had.
They come in the same order for every leader, and each entry says how many are in: the next leader goes on from there.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable

from cluster.core.backups.tasks import AWAY, FillGroup, TaskFailed
from cluster.core.items import is_encrypted
from cluster.core.side import META
from cluster.node.replicas.replica import Replica
from cluster.node.storage.backups.archived_log import Page
from cluster.node.storage.backups.replay import Replay
from cluster.node.storage.backups.snapshots import read_copy
from cluster.node.storage.backups.workbench import Workbench, encrypted_meanwhile, without_key
from cluster.node.storage.range_reads import read_rows

FILLED = META + b"filled"
"""The row that says how many items are in, 8 bytes big-endian."""
ALL = (1 << 64) - 1
WRITE_BYTES = 256 * 1024
UNARCHIVED_MAX = 16
"""Entries by which filling may be ahead of the archive: a node keeps only so much log for it."""
LOOK_S = 0.02


async def fill_group(bench: Workbench, task: FillGroup) -> None:
    """Write the items of a restore or an import into a new group that this node leads."""
    replica = bench.host.replicas.get(task.group)
    if replica is None or not replica.serving:
        raise _deposed(task.group)
    shape, outbox = replica.shape, replica.proposer.outbox
    if shape is not None and outbox is not None:  # a restore spends none of the indexes' provisioned units
        outbox.reshape(shape._replace(globals=tuple(index._replace(write_rate=0.0) for index in shape.globals)))
    try:
        await _Filling(bench, task, replica).run()
    finally:
        if outbox is not None and replica.shape is not None and not replica.closed:
            outbox.reshape(replica.shape)


def _deposed(group: str) -> TaskFailed:
    return TaskFailed(AWAY, f"partition {group} is changing its leader")


class _Filling:
    """Loads restored or imported items into a new group during one leader term."""

    def __init__(self, bench: Workbench, task: FillGroup, replica: Replica) -> None:
        self._bench = bench
        self._task = task
        self._replica = replica
        self._ballot = replica.group.ballot
        self._slots: list[int] = []

    async def run(self) -> None:
        found = await read_rows(self._bench.host, self._replica, FILLED, FILLED + b"\0")
        if found is None:
            raise _deposed(self._task.group)
        filled = int.from_bytes(found[0][0][1]) if found[0] else 0
        if filled != ALL:
            await self._fill(filled)
        outbox = self._replica.proposer.outbox
        await self._until(lambda: outbox is None or not outbox.held_bytes)

    async def _fill(self, filled: int) -> None:
        items: dict[bytes, bytes] = {}
        count = size = 0
        async for page in self._pages():
            for key, image in page:
                count += 1
                if count > filled:
                    items[key] = image
                    size += len(key) + len(image)
                    if size >= WRITE_BYTES:
                        await self._write(items, count)
                        items, size = {}, 0
        await self._write(items, ALL)

    async def _pages(self) -> AsyncIterator[Page]:
        """Yield pages of the items to load, from several source partitions if the source split after planning."""
        bench, task = self._bench, self._task
        for leaf in task.family.leaves:
            if self._replica.spec.holds(leaf.start):
                cut = task.cut
                pages = Replay(bench, task.family, leaf, cut).items() if cut else read_copy(bench, task.copy, leaf)
                async for page in pages:
                    yield page

    async def _write(self, items: dict[bytes, bytes], count: int) -> None:
        replica, proposer = self._replica, self._replica.proposer
        await self._until(self._has_room)
        before: list[bytes | None] | None = [None] * len(items)
        if self._task.repeats and proposer.outbox is not None:
            loaded = asyncio.Event()
            while (before := proposer.gather(list(items), loaded.set)) is None:
                await loaded.wait()
                loaded.clear()
                self._check()
        if proposer.locked:
            raise without_key(proposer.locked[1])
        if proposer.cipher is None and any(map(is_encrypted, items.values())):
            raise encrypted_meanwhile()
        for (key, image), old in zip(items.items(), before or (), strict=True):
            proposer.stage(key, old, image)
        if await replica.write([(FILLED, count.to_bytes(8))]):
            raise _deposed(self._task.group)
        self._slots.append(replica.applied)
        self._bench.host.archive_soon()

    def _has_room(self) -> bool:
        archived = self._bench.host.archived(self._task.group) or 0
        self._slots = [slot for slot in self._slots if slot > archived]
        outbox = self._replica.proposer.outbox
        return len(self._slots) < UNARCHIVED_MAX and (outbox is None or not outbox.full)

    async def _until(self, condition: Callable[[], bool]) -> None:
        self._check()
        while not condition():
            await self._bench.world.sleep(LOOK_S)
            self._check()

    def _check(self) -> None:
        if not self._replica.serving or self._replica.group.ballot != self._ballot:
            raise _deposed(self._task.group)
