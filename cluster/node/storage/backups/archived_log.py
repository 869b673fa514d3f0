"""Reads one group's archived log segments, and reads and writes the snapshots stored with them.

A snapshot is the group's rows at the end of a segment, in key order. It has the manifest of an image, but no hole, and
the chain's sum at that position: the next segment follows it as it follows the log. Its manifest is written last, as
``POSITION.snapshot``, where the archiver does not look.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import AsyncIterator
from functools import partial

from cluster.core import archive
from cluster.core.archive import IMAGE, LOG, SNAPSHOT, ChainOwner, Damaged, Manifest, ManifestPart, Tip
from cluster.core.backups.retention import is_of_a_chain
from cluster.core.paxos.messages import DATA
from cluster.node.archive.reader import AT_ONCE, ChainReader, positions, read_rows
from cluster.node.replicas import payload
from cluster.node.replicas.payload import Payload
from cluster.node.storage.backups.workbench import Workbench

PART_BYTES = 1 << 20

Page = list[tuple[bytes, bytes]]


class ArchivedLog:
    """A group's archived log as of one object listing. Reads raise :class:`Damaged` and the store's errors."""

    def __init__(self, bench: Workbench, place: ChainOwner, names: list[str]) -> None:
        self._bench = bench
        self._reader = ChainReader(bench.store, place, bench.compute)
        self.place = place
        self.names = [name for name in names if is_of_a_chain(name)]
        self.firsts = positions(self.names)
        """Where segments and images begin."""

    @classmethod
    async def open(cls, bench: Workbench, place: ChainOwner) -> ArchivedLog:
        return cls(bench, place, await bench.store.list(place.prefix))

    async def end(self) -> int:
        """The last archived position."""
        return max((manifest.last for manifest in await self._reader.manifests(self.firsts[-1:])), default=0)

    async def images(self) -> list[Manifest]:
        """The manifests of the full images at which the archived log restarts, after a gap or after trimming."""
        trimmed = [first for first in self.firsts[:1] if first > 1]
        found = await self._reader.manifests(sorted({*trimmed, *positions(self.names, "image-0")}))
        return [manifest for manifest in found if manifest.kind == IMAGE]

    async def bases(self, upto: int) -> AsyncIterator[tuple[Manifest, bool]]:
        """Snapshots and images up to a position, the newest first; and whether the log before each is there."""
        images = {image.first: image for image in await self.images()}
        for position in sorted({*images, *positions(self.names, SNAPSHOT)}, reverse=True):
            if position > upto:
                continue
            if position in images:
                yield images[position], False
            else:
                for snapshot in await self._reader.manifests([position], SNAPSHOT):
                    yield snapshot, True

    async def base(self, upto: int) -> Manifest | None:
        """The manifest of the newest snapshot or image at or before log position ``upto``, if any."""
        async for manifest, _ in self.bases(upto):
            return manifest
        return None

    async def segments(self, base: Manifest | None, upto: int) -> AsyncIterator[Manifest]:
        """Yield the manifests of the log segments after ``base``, or from the start, through position ``upto``."""
        tip = archive.tip_after(base) if base is not None else archive.ORIGIN
        firsts = self.firsts[bisect_right(self.firsts, tip.last) : bisect_right(self.firsts, upto)]
        for at in range(0, len(firsts), AT_ONCE):
            for manifest in await self._reader.manifests(firsts[at : at + AT_ONCE]):
                if manifest.kind != LOG or archive.check_manifest(self.place, tip, manifest):
                    raise self._lacks(tip)
                yield manifest
                tip = archive.tip_after(manifest)
        if tip.last < upto:
            raise self._lacks(tip)

    async def after(self, tip: Tip) -> Manifest | None:
        """The segment that follows ``tip``, if there is one. Needs no listing."""
        found = await self._reader.manifests([tip.last + 1])
        return next((it for it in found if it.kind == LOG and not archive.check_manifest(self.place, tip, it)), None)

    def _lacks(self, tip: Tip) -> Damaged:
        return Damaged(f"the archive lacks the log of partition {self.place.group} behind position {tip.last}")

    async def entries(self, segment: Manifest) -> list[tuple[int, Payload]]:
        """A segment's data entries, with their positions."""
        entries: list[tuple[int, Payload]] = await self._reader.read(segment, LOG, _entries, segment)
        return entries

    async def pages(self, base: Manifest) -> AsyncIterator[Page]:
        """The rows of a snapshot or an image. A damaged snapshot that the log can replace is withdrawn, so that the
        next attempt does without it."""
        for part in base.parts:
            try:
                page = await self._reader.read(base, part.suffix, read_rows, part)
            except Damaged:
                if base.is_snapshot:
                    await self.withdraw(base.first)
                raise
            yield page

    async def withdraw(self, position: int) -> bool:
        """Invalidate a snapshot by deleting its manifest. Return False instead if the archived log starts with it."""
        if not self.firsts or self.firsts[0] >= position:
            return False
        await self._bench.store.remove(archive.object_name(self.place, position, SNAPSHOT))
        self._bench.world.event("snapshot-withdrawn", group=self.place.group, slot=position)
        return True


def _entries(segment: Manifest, data: bytes) -> list[tuple[int, Payload]]:
    return [(e.slot, payload.decode(e.payload)) for e in archive.read_segment(segment, data) if e.kind == DATA]


class SnapshotWriter:
    """Writes rows as a snapshot at ``tip``. Where its parts end follows from the rows alone."""

    def __init__(self, bench: Workbench, place: ChainOwner, tip: Tip = archive.ORIGIN) -> None:
        self._bench = bench
        self._place = place
        self._tip = tip
        self._parts: list[ManifestPart] = []
        self._rows: Page = []
        self._bytes = 0
        self._count = 0

    async def add(self, rows: Page) -> None:
        self._count += len(rows)
        for row in rows:
            self._rows.append(row)
            self._bytes += len(row[0]) + len(row[1])
            if self._bytes >= PART_BYTES:
                await self._flush()

    async def _flush(self) -> None:
        data = await self._bench.compute(archive.encode_rows, self._rows)
        part = ManifestPart(
            f"{SNAPSHOT}-{len(self._parts)}", len(data), await self._bench.compute(archive.sha256_of, data)
        )
        await self._bench.store.put(archive.object_name(self._place, self._tip.last, part.suffix), data)
        self._parts.append(part)
        self._rows, self._bytes = [], 0

    async def finish(self, wall_ms: int = 0) -> Manifest:
        """Upload the remaining rows, then the manifest that makes the snapshot valid."""
        if self._rows:
            await self._flush()
        place, tip = self._place, self._tip
        image = archive.image_manifest(place, tip, tip.last, self._count, self._parts, wall_ms)
        manifest = image._replace(chain=tip.chain, hole=None)
        await self._bench.store.put(archive.object_name(place, tip.last, SNAPSHOT), archive.encode_manifest(manifest))
        return manifest

    async def discard(self) -> None:
        """Remove the parts of an unfinished snapshot, unless another node has finished the same one meanwhile."""
        store, name = self._bench.store, partial(archive.object_name, self._place, self._tip.last)
        for part in self._parts:
            if await store.get(name(SNAPSHOT)) is not None:
                return
            await store.remove(name(part.suffix))
