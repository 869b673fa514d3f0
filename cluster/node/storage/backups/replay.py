"""Reconstructs a partition's rows at a point in time, in key order, from the closest snapshot and later log.

A child of a split that has no snapshot yet begins with its share of the parent. Snapshot and log are read once:
the log is sorted (:mod:`.sorting`), and the snapshot streamed past it.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Mapping
from typing import NamedTuple

from cluster.core.archive import ChainOwner, Damaged, Manifest
from cluster.core.backups.cut import Cut, Family
from cluster.core.items import stamped
from cluster.core.keys import local_number
from cluster.core.partition.memtable import Write
from cluster.core.side import TXN, is_side, rest
from cluster.core.splits.lineage import Range, inherited, is_child
from cluster.core.transactions import unpack_pending
from cluster.node.storage.backups.archived_log import ArchivedLog, Page
from cluster.node.storage.backups.sorting import Run, WriteSorter, merge
from cluster.node.storage.backups.workbench import Workbench

SORTING_SHARE = 0.3
"""Of the progress that is shown: so much stands for reading the log."""

Changes = dict[bytes, bytes | None]


class _Leg(NamedTuple):
    """The part of one group's archive to replay: a base snapshot, if any, and the log through ``upto``."""

    log: ArchivedLog
    base: Manifest | None
    upto: int


class Replay:
    """Reconstructs a partition's rows at a point in time (a cut) from an archived snapshot and log."""

    def __init__(self, bench: Workbench, family: Family, leaf: Range, cut: Cut) -> None:
        self._bench = bench
        self._family = family
        self._leaf = leaf
        self._cut = cut

    async def items(self) -> AsyncIterator[Page]:
        """Yield pages of items, without system or index rows, completing the transactions committed in the cut."""
        carried: Changes = {}
        async for page in self.rows():
            carried |= self._carried(page)  # side rows come before all items
            due = {key: carried.pop(key) for key in list(carried) if key <= page[-1][0]}
            yield _merged([row for row in page if not is_side(row[0]) and local_number(row[0]) < 0], due)
        yield _merged([], carried)

    def _carried(self, page: Page) -> Changes:
        held = [(rest(key), unpack_pending(row)) for key, row in page if key.startswith(TXN)]
        return {
            item: pending.image and stamped(pending.image, pending.stamp)
            for item, pending in held
            if not pending.check and (pending.id, pending.stamp) in self._cut.carried
        }

    async def rows(self) -> AsyncIterator[Page]:
        """Yield non-empty pages of all reconstructed rows, including system keys, as a replica stores them."""
        legs = await self._legs(self._cut.upto)
        sorter = WriteSorter(self._bench)
        async for _, writes in self._entries(legs):
            await sorter.add(writes)
        async for page in merge([self._base_rows(legs[0]), *sorter.runs()]):
            yield page
            self._bench.share = SORTING_SHARE + (1 - SORTING_SHARE) * _share(self._leaf, page[-1][0])

    async def deletions(self, since: Cut) -> dict[bytes, int]:
        """Map each key deleted after the earlier cut ``since`` to the time of its last deletion, in milliseconds."""
        found: dict[bytes, int] = {}
        async for wall_ms, writes in self._entries(await self._legs(since.upto)):
            found.update((key, wall_ms) for key, image in writes if image is None and not is_side(key))
        return found

    async def _legs(self, begin: Mapping[str, int]) -> list[_Leg]:
        """The logs to replay, oldest first: the partition's and its ancestors', back to a snapshot up to ``begin``."""
        legs: list[_Leg] = []
        group = self._leaf
        while True:
            log = await ArchivedLog.open(self._bench, ChainOwner(self._bench.cluster, self._family.table, *group))
            base = await log.base(begin.get(group.group, 0))
            legs.insert(0, _Leg(log, base, self._cut.upto.get(group.group, 0)))
            birth = self._family.birth(group.group)
            if base is not None or not is_child(group.group):
                return legs
            if birth is None:
                raise Damaged(f"the archive lacks the beginning of partition {group.group}")
            group = birth.parent

    async def _entries(self, legs: list[_Leg]) -> AsyncIterator[tuple[int, list[Write]]]:
        read, total = 0, sum(upto - (base.last if base else 0) for _, base, upto in legs)
        for log, base, upto in legs:
            own = log.place.group == self._leaf.group
            async for segment in log.segments(base, upto):
                for slot, body in await log.entries(segment):
                    if slot <= upto:
                        yield body.wall_ms, body.writes if own else inherited(self._leaf, body.writes)
                read += segment.entries
                self._bench.share = SORTING_SHARE * min(1.0, read / total)

    async def _base_rows(self, first: _Leg) -> Run:
        if first.base is not None:
            own = first.log.place.group == self._leaf.group
            async for page in first.log.pages(first.base):
                if rows := page if own else inherited(self._leaf, page):
                    yield rows


def _merged(rows: Page, changes: Changes) -> Page:
    if not changes:
        return rows
    kept = [row for row in rows if row[0] not in changes]
    return sorted(kept + [(key, image) for key, image in changes.items() if image is not None])


def _share(leaf: Range, key: bytes) -> float:
    """How far into a range a key lies. Keys begin with a hash, so that is about the share of the rows before it."""
    start, at, end = (int.from_bytes(one[:8].ljust(8, b"\0")) for one in (leaf.start, key, leaf.end or b"\xff" * 8))
    return max(0.0, (at - start) / max(1, end - start))
