"""Decided log that the archive has not taken yet, in files of its own beside the write-ahead log.

While the archive is away, log would pile up in memory, and be copied into every new segment of the write-ahead log.
Instead it is written here once, in pieces with the archive's own framing, and the replica trims its log as usual. The
spool serves no vote and no recovery: a piece that is damaged, or has to make room, costs at most a hole in the archive,
and only if the other replicas lack it, too.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import NamedTuple

from cluster.core import archive
from cluster.core.paxos.messages import Entry
from cluster.world import World

PIECE_BYTES = archive.SEGMENT_BYTES
FREE_TO_GROW = 1 / 4
FREE_TO_STAY = 3 / 16
"""Shares of the disk that must be free. Tables and the write-ahead log come first."""

_NAME = re.compile(r"spool\+(.+)\+([0-9]+)\+([0-9]+)\+([0-9]+)")


class Piece(NamedTuple):
    """One spool file, with log slots ``first`` to ``last`` of a group. Its file name encodes all fields."""

    group: str
    first: int
    last: int
    size: int

    @property
    def name(self) -> str:
        return "+".join(map(str, ("spool", *self)))


class Spool:
    """Buffers unarchived log on up to ``share`` of the disk. I/O can raise :class:`~cluster.world.DiskFailed`."""

    def __init__(self, world: World, share: float) -> None:
        self._world = world
        self.share = share
        self._pieces: list[Piece] = []
        """Those of a group in order."""

    def open(self) -> None:
        """Find the spool files left by the node's earlier incarnations."""
        found = filter(None, map(_NAME.fullmatch, self._world.log.list() if self.share else ()))
        self._pieces = sorted(Piece(name[1], *map(int, name.groups()[1:])) for name in found)

    @property
    def bytes(self) -> int:
        return sum(piece.size for piece in self._pieces)

    def last(self, group: str) -> int:
        """Return a group's last spooled log slot, or 0 if there is none."""
        return max((piece.last for piece in self._pieces if piece.group == group), default=0)

    async def keep(self, group: str, entries: list[Entry]) -> None:
        """Write log entries durably to the spool, in order, until it runs out of room."""
        world, begin, size = self._world, 0, 0
        for end, entry in enumerate(entries, start=1):
            size += len(entry.payload)
            if size >= PIECE_BYTES or end == len(entries):
                data = await world.offload(archive.encode, entries[begin:end])
                free, whole = world.log.space()
                if self.bytes + len(data) > self.share * whole or free - len(data) < FREE_TO_GROW * whole:
                    return
                piece = Piece(group, entries[begin].slot, entry.slot, len(data))
                await world.offload(world.log.write_small, piece.name, data)
                self._pieces.append(piece)
                begin, size = end, 0

    async def read(self, group: str, first: int, enough: int = 1) -> list[Entry]:
        """Entries from ``first`` on without a gap, until their payloads have ``enough`` bytes."""
        entries: list[Entry] = []
        for piece in [piece for piece in self._pieces if piece.group == group]:
            if piece.first <= first <= piece.last and enough > 0:
                found = (await self._load(piece))[first - piece.first :]
                entries += found
                first += len(found)
                enough -= sum(len(entry.payload) for entry in found)
        return entries

    async def _load(self, piece: Piece) -> list[Entry]:
        world = self._world
        try:
            entries = await world.offload(lambda: archive.decode(world.log.read_small(piece.name) or b""))
            if [entry.slot for entry in entries] != list(range(piece.first, piece.last + 1)):
                raise archive.Damaged("it has other slots than its name says")
        except archive.Damaged as error:
            if piece in self._pieces:  # else it was removed meanwhile
                world.event("spool-dropped", group=piece.group, first=piece.first, last=piece.last, why=str(error))
                await self._remove(piece)
            return []
        return entries

    async def clear(self, is_needed: Callable[[Piece], bool]) -> None:
        """Delete spool files that are no longer needed, then the newest ones while the disk is short of space."""
        for piece in [piece for piece in self._pieces if not is_needed(piece)]:
            await self._remove(piece)
        while self._pieces and (space := self._world.log.space()).free < FREE_TO_STAY * space.size:
            piece = self._pieces[-1]
            self._world.event("spool-dropped", group=piece.group, first=piece.first, last=piece.last, why="no room")
            await self._remove(piece)

    async def _remove(self, piece: Piece) -> None:
        if piece in self._pieces:
            self._pieces.remove(piece)
            await self._world.offload(self._world.log.remove, piece.name)
