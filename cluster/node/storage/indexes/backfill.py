"""Backfills a new global secondary index with the table's existing items.

Each group's leader scans its items in key order and puts the current value of each into the outbox. Later writes are
sent later, so a backfill cannot overwrite them. Its cursor is written in the same log entry, for the next leader.
"""

from __future__ import annotations

from functools import partial

from cluster.core.keys import local_number
from cluster.core.partition.index_outbox import HELD_BYTES_MAX, IndexOutbox
from cluster.core.probes import probe
from cluster.core.shape import BACKFILL
from cluster.core.side import END
from cluster.node import calls
from cluster.node.replicas.term import Found, Term, TermLocal, Terms

SETTLE_S = 1.0
HELD_BYTES = HELD_BYTES_MAX // 4
"""While more than this waits to be sent, writes go before backfills."""

GOING, DONE = b"\x00", b"\x01"
"""The first byte of a progress row. ``GOING`` is followed by the last key that was backfilled."""


class Backfills:
    """A node's backfills, and the RPC ``backfilled`` by which the control plane asks whether one is done."""

    def __init__(self, terms: Terms) -> None:
        self._terms = terms
        self._done = TermLocal(lambda term: dict[str, bool]())
        """By index whose backfill has been started."""
        terms.on_change.append(self._start)
        terms.rpc.register_async(calls.BACKFILLED, self._backfilled, tuple[str, str])

    def _start(self, term: Term) -> None:
        if (outbox := term.machine.outbox) is not None:
            for index, queue in outbox.queues.items():
                if queue.index.backfill and index not in self._done.of(term):
                    self._done.of(term)[index] = False
                    term.spawn(self._run(term, outbox, index), "backfill")

    async def _backfilled(self, sender: str, params: tuple[str, str]) -> bool:
        group, index = params
        return self._done.of(self._terms.serving(group)).get(index, False)

    async def _run(self, term: Term, outbox: IndexOutbox, index: str) -> None:
        term, row = term.as_long_as(lambda: index in outbox.queues), BACKFILL + index.encode()

        def backfill(keys: list[bytes], last: bytes, found: Found) -> None:
            for key in keys:
                if (image := found[key]) is not None:
                    self._queue(term, outbox, index, key, image)
            term.machine.write([(row, GOING + last)])

        progress = await term.get(row) or GOING
        if progress != DONE:
            # Items that were proposed before the index existed can be scanned only once they are applied.
            await term.write([(row, progress)])
            start = max(progress[1:] + b"\0", END, term.spec.start)
            async for rows in term.walk(start, term.spec.end, term.config.limits.backfill_rows):
                await term.until(lambda: outbox.held_bytes <= HELD_BYTES and not outbox.full)
                keys = [key for key, _ in rows if local_number(key) < 0]
                term.world.probe("backfill-step")
                await term.decide([*keys, row], partial(backfill, keys, rows[-1][0]))
        await term.until(partial(outbox.caught_up, index, term.machine.clock))
        await term.write([(row, DONE)])
        self._done.of(term)[index] = True
        term.world.event("backfill-done", group=term.spec.group, index=index)
        await term.until(lambda: index in outbox.queues and not outbox.queues[index].index.backfill, SETTLE_S)
        await term.write([(row, None)])

    @probe("item-backfill")
    def _queue(self, term: Term, outbox: IndexOutbox, index: str, key: bytes, image: bytes) -> None:
        if changes := outbox.indexes.backfill(index, key, image):
            term.machine.send_to_indexes(key, changes)
