"""Clears away what a group of a global table needs no more: tombstones that every region has had for long, marks for
regions that have left, and all versions once no other region is left."""

from __future__ import annotations

from functools import partial

from cluster.core.regions.versions import DELETED, REGIONS_MAX, VERSION, owed, swept
from cluster.core.side import bounds, rest
from cluster.node.storage.regions.sender import WINDOW_ITEMS
from cluster.node.storage.regions.term import Found, Term, propose

SWEEP_S = 600.0
ROWS_PER_S = 2000


async def sweep_forever(term: Term) -> None:
    """Delete a group's obsolete replication metadata. Raises :class:`~cluster.node.storage.regions.term.Over`."""
    linked = [link.number for link in term.links]
    unused = [owed(number) for number in range(REGIONS_MAX) if number not in linked]
    for family in unused if linked else [*unused, VERSION, DELETED]:
        await _purge(term, family)
    while linked:
        await _sweep(term)
        await term.sleep(SWEEP_S)


async def _purge(term: Term, family: bytes) -> None:
    at: bytes | None = family
    while at is not None:
        rows, at = await term.keys(at, bounds(family)[1])
        await term.write([(row, None) for row in rows])


async def _sweep(term: Term) -> None:
    marks = [owed(link.number) for link in term.links]

    def judge(keys: list[bytes], found: Found) -> None:
        for key in keys:
            if (row := found[DELETED + key]) is not None:
                is_owed = any(found[family + key] is not None for family in marks)
                now = term.replica.time.wall()
                propose(term.replica, swept(key, row, now, alive=found[key] is not None, is_owed=is_owed))

    at: bytes | None = DELETED
    while at is not None:
        rows, at = await term.keys(at, bounds(DELETED)[1])
        for first in range(0, len(rows), WINDOW_ITEMS):
            keys = [rest(row) for row in rows[first : first + WINDOW_ITEMS]]
            await term.decide([family + key for key in keys for family in (b"", DELETED, *marks)], partial(judge, keys))
            await term.sleep(len(keys) / ROWS_PER_S)
