"""Unarchived log in the files that releases of the formats 4 to 6 wrote while the archive was away.

They are read until their log is archived, and then deleted. A piece that is damaged, or has to make room, costs at most
a hole in the archive, and only if the other replicas lack it, too.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import NamedTuple

from cluster.core import archive
from cluster.core.capacity.room import FOR_OLD_LOG
from cluster.core.paxos.messages import Entry
from cluster.world import World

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
    """The spool files of a node. I/O can raise :class:`~cluster.world.DiskFailed`."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._pieces: list[Piece] = []
        """Those of a group in order."""

    def open(self) -> None:
        """Find the spool files left by the node's earlier incarnations."""
        found = filter(None, map(_NAME.fullmatch, self._world.log.list()))
        self._pieces = sorted(Piece(name[1], *map(int, name.groups()[1:])) for name in found)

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
        while self._pieces and (space := self._world.log.space()).free < FOR_OLD_LOG * space.size:
            piece = self._pieces[-1]
            self._world.event("spool-dropped", group=piece.group, first=piece.first, last=piece.last, why="no room")
            await self._remove(piece)

    async def _remove(self, piece: Piece) -> None:
        if piece in self._pieces:
            self._pieces.remove(piece)
            await self._world.offload(self._world.log.remove, piece.name)
