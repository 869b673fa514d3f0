"""Clears away what a group of a global table needs no more: tombstones that every region has had for long, marks for
regions that have left, and all versions once no other region is left."""

from __future__ import annotations

from functools import partial

from cluster.core.regions.versions import DELETED, REGIONS_MAX, VERSION, owed, swept
from cluster.core.shape import StreamShape
from cluster.core.side import bounds, rest
from cluster.node.replicas.term import Found, Term
from cluster.node.storage.regions.sender import WINDOW_ITEMS

SWEEP_S = 600.0
ROWS_PER_S = 2000


async def sweep_forever(term: Term, stream: StreamShape) -> None:
    """Delete a group's obsolete replication metadata."""
    linked = [link.number for link in stream.links]
    unused = [owed(number) for number in range(REGIONS_MAX) if number not in linked]
    for family in unused if linked else [*unused, VERSION, DELETED]:
        async for rows in term.walk(*bounds(family)):
            await term.write([(key, None) for key, _ in rows])
    while linked:
        await _sweep(term, [owed(number) for number in linked])
        await term.sleep(SWEEP_S)


async def _sweep(term: Term, marks: list[bytes]) -> None:
    def judge(keys: list[bytes], found: Found) -> None:
        for key in keys:
            if (row := found[DELETED + key]) is not None:
                is_owed = any(found[family + key] is not None for family in marks)
                now = term.wall()
                term.machine.write(swept(key, row, now, alive=found[key] is not None, is_owed=is_owed))

    async for rows in term.walk(*bounds(DELETED)):
        for first in range(0, len(rows), WINDOW_ITEMS):
            keys = [rest(key) for key, _ in rows[first : first + WINDOW_ITEMS]]
            await term.decide([family + key for key in keys for family in (b"", DELETED, *marks)], partial(judge, keys))
            await term.sleep(len(keys) / ROWS_PER_S)
