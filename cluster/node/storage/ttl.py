"""Time to live: each leader slowly scans its groups and deletes expired items.

A deletion is a conditional command that checks the item again, so it does not matter how old the scan's copy is. It is
replicated like any delete, and consumes no capacity.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial

from cluster.core.commands import Command
from cluster.core.expiry import expiry_of, removal
from cluster.core.items import image_body
from cluster.core.keys import encode_key
from cluster.core.probes import probe
from cluster.core.ranges import Row
from cluster.core.shape import Shape
from cluster.core.side import END
from cluster.node.pace import until_next_turn
from cluster.node.replicas.term import NotServing, Term, Terms
from cluster.wire.json import CODEC, encode

ROWS_PER_S = 2_000
"""Rows a node looks at: some 10 ms of CPU a second, and a million rows in ten minutes; AWS promises two days [DG]."""

IDLE_S = 1.0
"""The least time between two sweeps of a group."""


class Expirer:
    """Sweeps the groups that this node leads and whose table has a TTL attribute."""

    def __init__(self, terms: Terms) -> None:
        self._terms = terms
        self.time_of: Callable[[Term], float] = lambda term: term.wall()
        """The time by which a group's items expire. Tests on an embedded cluster set it for their own tables."""
        self.expired = 0
        """Items deleted since the node started."""
        self._leads = asyncio.Event()
        """Set while a group is led here whose items expire."""
        terms.on_change.append(lambda term: self._leads.set() if _expiring(term) else None)

    def start(self) -> None:
        self._terms.world.spawn(self._sweep_forever(), "ttl-sweep")

    async def _sweep_forever(self) -> None:
        while True:
            await self._leads.wait()
            await until_next_turn(self._terms.world, IDLE_S)
            for term in list(self._terms.current.values()):
                before = self.expired
                with suppress(NotServing):  # one group must not hold up the others
                    await self._sweep(term)
                if self.expired > before:
                    term.world.event("ttl-expired", group=term.spec.group, items=self.expired - before)
            if not any(map(_expiring, self._terms.current.values())):
                self._leads.clear()

    async def _sweep(self, term: Term) -> None:
        cursor: bytes | None = max(END, term.spec.start)
        while cursor is not None and (shape := _expiring(term)):
            rows, cursor = await term.try_read(cursor, term.spec.end, term.config.limits.expiry_page_rows)
            if term.machine.locked:
                return
            if (cipher := term.machine.cipher) is not None:
                rows = [(key, cipher.decrypt(image)) for key, image in rows]
            await asyncio.gather(*(self._remove(term, it) for it in _removals(term, shape, rows, self.time_of(term))))
            await term.sleep(max(len(rows), 1) / ROWS_PER_S)

    @probe("item-expire")
    async def _remove(self, term: Term, command: Command) -> None:
        with suppress(NotServing):
            outcome = await term.try_run(partial(term.machine.execute, command))
            self.expired += outcome.error is None


def _expiring(term: Term) -> Shape | None:
    """The group's schema, if it has a TTL attribute."""
    return term.shape if term.shape is not None and term.shape.ttl else None


def _removals(term: Term, shape: Shape, rows: list[Row], now: float) -> Iterator[Command]:
    name = encode(shape.ttl)
    for key, image in rows:
        if name in image:
            item = CODEC.decode(image_body(image))
            expiry = expiry_of(item, shape.ttl, now)
            if expiry is not None and encode_key(shape.key, item) == key:  # an index's row goes with its item
                yield removal(term.spec.table, key, shape.ttl, expiry)
