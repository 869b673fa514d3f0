"""Lists, fetches and verifies the archived objects of one group."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Sequence
from typing import Any

from cluster.core import archive
from cluster.core.archive import LOG, ChainOwner, Damaged, Manifest, ManifestPart, Tip
from cluster.core.paxos.messages import Entry
from cluster.world import ObjectStore

AT_ONCE = 8


class ChainReader:
    """Every method raises :class:`~cluster.world.ObjectFailed`. ``offload`` runs the decoding of contents."""

    def __init__(self, store: ObjectStore, place: ChainOwner, offload: Callable[..., Awaitable[Any]]) -> None:
        self._store = store
        self.place = place
        self._offload = offload

    async def firsts(self) -> list[int]:
        """The positions at which segments and images begin, in order."""
        return positions(await self._store.list(self.place.prefix))

    async def manifest(self, first: int) -> Manifest | None:
        """The manifest at a position, if there is one. Raises :class:`Damaged`."""
        data = await self._store.get(archive.manifest_name(self.place, first))
        return None if data is None else _decode(first, data)

    async def manifests(self, firsts: Sequence[int], suffix: str = "manifest") -> list[Manifest]:
        """The manifests at these positions, without those that are missing or damaged."""
        found: list[Manifest] = []
        for at in range(0, len(firsts), AT_ONCE):
            names = [archive.object_name(self.place, first, suffix) for first in firsts[at : at + AT_ONCE]]
            found += read_manifests(zip(names, await asyncio.gather(*map(self._store.get, names)), strict=True))[0]
        return found

    async def newest_first(self, wanted: Callable[[int], bool]) -> AsyncIterator[Manifest]:
        """Yield the readable manifests whose first position is wanted. Each is fetched when it is asked for."""
        for first in filter(wanted, reversed(await self.firsts())):
            for manifest in await self.manifests([first]):
                yield manifest

    async def tip(self, below: int | None = None) -> Tip:
        """Where the chain ends, by its last readable manifest, or by the last that begins below a position."""
        async for manifest in self.newest_first(lambda first: below is None or first < below):
            return archive.tip_after(manifest)
        return archive.ORIGIN

    async def entries(self, segment: Manifest) -> list[Entry]:
        """The entries of a log segment. Raises :class:`Damaged`."""
        entries: list[Entry] = await self.read(segment, LOG, archive.read_segment, segment)
        return entries

    async def read(self, manifest: Manifest, suffix: str, decode: Callable[..., Any], *args: object) -> Any:
        """Fetch one object of a manifest, and return ``decode(*args, data)``. Raises :class:`Damaged`."""
        name = archive.object_name(self.place, manifest.first, suffix)
        data = await self._store.get(name)
        if data is None:
            raise Damaged(f"{name} is gone")
        try:
            return await self._offload(decode, *args, data)
        except Damaged as error:
            raise Damaged(f"{name} is damaged: {error}") from error


def positions(names: Iterable[str], suffix: str = "manifest") -> list[int]:
    """The positions of the listed objects of one kind, in order."""
    return sorted(archive.first_of(name) for name in names if name.endswith(f".{suffix}"))


def read_manifests(objects: Iterable[tuple[str, bytes | None]]) -> tuple[list[Manifest], list[str]]:
    """The manifests among fetched objects, and the names of those that cannot be read."""
    manifests, damaged = [], []
    for name, data in objects:
        try:
            manifests.append(_decode(archive.first_of(name), data or b""))
        except Damaged:
            damaged.append(name)
    return manifests, damaged


def read_rows(part: ManifestPart, data: bytes) -> list[tuple[bytes, bytes]]:
    """The rows in one part of a snapshot or an image. Raises :class:`Damaged`."""
    if archive.sha256_of(data) != part.sha256:
        raise Damaged("its checksum is not that in its manifest")
    return archive.decode_rows(data)


def _decode(first: int, data: bytes) -> Manifest:
    manifest = archive.decode_manifest(data)
    if manifest.first != first:
        raise Damaged("the manifest is that of another segment")
    return manifest
