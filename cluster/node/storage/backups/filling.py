"""The leader of a new group writes the items of a restore or an import.

They take the way of every write, so the new table's indexes are derived from them, whatever indexes the source had.
They come in the same order for every leader, and each entry says how many are in: the next leader goes on from there.
"""

from __future__ import annotations

from collections.abc import AsyncIterator

from cluster.core.backups.tasks import AWAY, FillGroup, TaskFailed
from cluster.core.items import is_encrypted
from cluster.core.side import META
from cluster.node.replicas.term import Found, Term
from cluster.node.rpc import RpcError
from cluster.node.storage.backups.archived_log import Page
from cluster.node.storage.backups.replay import Replay
from cluster.node.storage.backups.snapshots import read_copy
from cluster.node.storage.backups.workbench import Workbench, encrypted_meanwhile, without_key

FILLED = META + b"filled"
"""The row that says how many items are in, 8 bytes big-endian."""
ALL = (1 << 64) - 1
WRITE_BYTES = 256 * 1024
LOOK_S = 0.02


async def fill_group(bench: Workbench, task: FillGroup) -> None:
    """Write the items of a restore or an import into a new group that this node leads."""
    try:
        await _Filling(bench, task, bench.partitions.terms.serving(task.group)).run()
    except RpcError as error:
        raise TaskFailed(AWAY, f"partition {task.group} is changing its leader") from error


class _Filling:
    """Loads restored or imported items into a new group during one term."""

    def __init__(self, bench: Workbench, task: FillGroup, term: Term) -> None:
        self._bench = bench
        self._task = task
        self._term = term

    async def run(self) -> None:
        term, shape, outbox = self._term, self._term.shape, self._term.machine.outbox
        if shape is not None and outbox is not None:  # a restore spends none of the indexes' provisioned units
            outbox.reshape(shape._replace(globals=tuple(index._replace(write_rate=0.0) for index in shape.globals)))
        try:
            filled = int.from_bytes(await term.get(FILLED))
            if filled != ALL:
                await self._fill(filled)
            await term.until(lambda: outbox is None or outbox.drained, LOOK_S)
        finally:
            if outbox is not None and term.shape is not None:
                outbox.reshape(term.shape)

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
            if self._term.spec.holds(leaf.start):
                cut = task.cut
                pages = Replay(bench, task.family, leaf, cut).items() if cut else read_copy(bench, task.copy, leaf)
                async for page in pages:
                    yield page

    async def _write(self, items: dict[bytes, bytes], count: int) -> None:
        term, machine = self._term, self._term.machine

        def stage(found: Found) -> None:
            for key, image in items.items():
                machine.stage(key, found.get(key), image)
            machine.write([(FILLED, count.to_bytes(8))])

        await term.until_may_grow()
        await term.until_room()
        await term.until(lambda: machine.outbox is None or not machine.outbox.full, LOOK_S)
        if machine.locked:
            raise without_key(machine.locked[1])
        if machine.cipher is None and any(map(is_encrypted, items.values())):
            raise encrypted_meanwhile()
        replaced = items if self._task.repeats and machine.outbox is not None else ()
        await term.try_decide([*replaced, FILLED], stage)
