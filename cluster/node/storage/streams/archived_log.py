"""A group's archived log by position and by time, for readers that go through it a page at a time."""

from __future__ import annotations

from bisect import bisect_right
from typing import NamedTuple

from cluster.core import archive
from cluster.core.archive import ChainOwner, Manifest
from cluster.core.paxos.messages import Entry
from cluster.node.archive.reader import ChainReader
from cluster.world import ObjectStore, World

SEGMENTS_KEPT = 4
"""Segments of about 1 MiB that stay in memory: a reader with small pages comes back for the same one."""


class MissingPosition(NamedTuple):
    """The result of looking up a log position that is not in the archive."""

    resumes: int | None
    """The next one that it has; None where it ends before."""
    aged: bool = False
    """It was there, and has been deleted for its age."""


class SegmentReader:
    """Reads archived log segments. All methods raise :class:`~cluster.world.ObjectFailed` and :class:`Damaged`."""

    def __init__(self, world: World, store: ObjectStore) -> None:
        self._world = world
        self._store = store
        self._kept: dict[str, list[Entry]] = {}

    async def entries(self, place: ChainOwner, slot: int) -> list[Entry] | MissingPosition:
        """The entries from ``slot`` to the end of its segment."""
        entries = self._kept.get(place.prefix)
        if entries is None or not entries[0].slot <= slot <= entries[-1].slot:
            reader = ChainReader(self._store, place, self._world.offload)
            found = await self._holding(reader, slot)
            if isinstance(found, MissingPosition):
                return found
            entries = await reader.entries(found)
        self._kept.pop(place.prefix, None)
        self._kept[place.prefix] = entries
        if len(self._kept) > SEGMENTS_KEPT:
            del self._kept[next(iter(self._kept))]
        return entries[slot - entries[0].slot :]

    async def reaching(self, place: ChainOwner, wall_ms: int) -> int:
        """A slot before which all entries are older than ``wall_ms``, as late as the manifests can tell."""
        reader = ChainReader(self._store, place, self._world.offload)
        firsts = await reader.firsts()
        low, high, slot = 0, len(firsts), 1
        while low < high:
            middle = (low + high) // 2
            manifest = await reader.manifest(firsts[middle])
            if manifest is not None and 0 < manifest.ended_ms < wall_ms:
                low, slot = middle + 1, manifest.last + 1
            else:
                high = middle
        return slot

    async def _holding(self, reader: ChainReader, slot: int) -> Manifest | MissingPosition:
        # Whoever reads in order arrives at the beginning of a segment, which needs no listing.
        manifest = await reader.manifest(slot)
        if manifest is not None:
            return manifest if manifest.kind == archive.LOG else _before(manifest)
        firsts = await reader.firsts()
        at = bisect_right(firsts, slot)
        before = await reader.manifest(firsts[at - 1]) if at else None
        if before is not None and before.kind == archive.LOG and slot <= before.last:
            return before
        after = await reader.manifest(firsts[at]) if at < len(firsts) else None
        if after is None:
            return MissingPosition(None)
        return _before(after)


def _before(manifest: Manifest) -> MissingPosition:
    """Describe the archive's gap before a manifest. An image that records no hole means that old log was pruned."""
    if manifest.kind == archive.LOG:
        return MissingPosition(manifest.first)
    return MissingPosition(manifest.last + 1, aged=manifest.hole is None)
