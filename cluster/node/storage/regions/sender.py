"""Replicates one group to one other region: an initial copy of all items, then each item marked as pending.

An item is read when it is sent, so several writes may travel as one. Its mark goes only if the version that was
acknowledged is still the item's. Memory holds a bounded queue of keys; the marks are the truth, and are read again by
each new leader and whenever the queue was full.
"""

from __future__ import annotations

import asyncio
from collections import deque
from contextlib import suppress
from itertools import islice

from cluster.core.keys import local_number
from cluster.core.regions.versions import VERSION, ItemUpdate, UpdateBatch, owed, version_of
from cluster.core.shape import RegionLink
from cluster.core.side import END, META, bounds, is_side, rest
from cluster.node import calls
from cluster.node.replicas.term import RETRY_S, Found, Term, TermOver
from cluster.node.rpc import RpcError

WINDOW_ITEMS = 16
"""Items are read together, and even so many of the largest fit into a replica's cache."""
DELIVERY_BYTES = 512 * 1024
DELIVERIES_AT_ONCE = 8
ANSWER_S = 2.0
RETRY_MAX_S = 1.0

COPIED = META + b"copied/"
"""And a region's name: the id of its replica, a zero byte, and the key up to which it was sent everything."""
ALL = b"\xff" * 17


async def read_updates(term: Term, keys: list[bytes]) -> list[ItemUpdate]:
    """Items and tombstones as another region would be sent them, once they are committed."""
    found = await term.decide([*keys, *(VERSION + key for key in keys)], dict)
    versions = ((key, version_of(found[key], found[VERSION + key])) for key in keys)
    return [ItemUpdate(key, found[key], version) for key, version in versions if version is not None]


class RegionSender:
    """Sends one group's items to one other region."""

    def __init__(self, term: Term, own: RegionLink, link: RegionLink) -> None:
        config = term.config
        self._term = term
        self._limits = config.limits
        self._own = own
        self._link = link
        self._family = owed(link.number)
        self._routers = deque(config.abroad(link.region, "router"))
        self._routers.rotate(term.world.rng.randrange(0, len(self._routers)))
        self._timeout_s = ANSWER_S + 2 * config.latency_to(link.region)
        self._queue: dict[bytes, None] = {}
        self._unread: bytes | None = None
        """Where the marks go on that are not in the queue."""
        self._overflowed = True
        self._under_way = 0
        self._pause_s = 0.0
        self.wake = asyncio.Event()
        self.copied = False

    @property
    def drained(self) -> bool:
        """Whether the other region has acknowledged everything."""
        return self.copied and not (self._queue or self._under_way or self._overflowed or self._unread)

    def owe(self, key: bytes) -> None:
        """Queue the key of an item that was marked as pending for the other region."""
        if len(self._queue) < self._limits.region_queue_keys:
            self._queue[key] = None
        else:
            self._overflowed = True
        self.wake.set()

    async def run(self) -> None:
        """Send pending items to the other region until the leader's term ends."""
        term = self._term
        while term.lasts:
            self.wake.clear()
            if self._under_way >= (1 if self._pause_s else DELIVERIES_AT_ONCE):
                await self.wake.wait()
            elif len(self._queue) < self._limits.region_delivery_items and (self._unread or self._overflowed):
                await self._read_marks()
            elif self._queue:
                keys = list(islice(self._queue, self._limits.region_delivery_items))
                for key in keys:
                    del self._queue[key]
                self._under_way += 1
                term.world.spawn(self._send(keys), "replicate")
            else:
                await self.wake.wait()

    async def _read_marks(self) -> None:
        start, end = bounds(self._family)
        if self._unread is None:
            self._unread, self._overflowed = start, False
            await self._term.write([(COPIED, None)])  # behind it, every mark that the queue has missed is applied
        found, self._unread = await self._term.read(self._unread, end)
        self._queue |= dict.fromkeys(rest(key) for key, _ in found)

    async def _send(self, keys: list[bytes]) -> None:
        with suppress(TermOver):
            left = await self._deliver(keys)
            self._queue |= dict.fromkeys(left)
        self._under_way -= 1
        self.wake.set()

    async def copy(self) -> None:
        """Send every tombstone and item once, from where the last leader stopped."""
        term, name, prefix = self._term, COPIED + self._link.region.encode(), self._link.id.encode() + b"\0"
        row = await term.decide([name], lambda found: found[name] or b"")
        at = row.removeprefix(prefix) if row.startswith(prefix) else VERSION
        while at != ALL:
            versions = is_side(at)
            found, more = await term.read(at, bounds(VERSION)[1] if versions else b"")
            keys = [rest(key) for key, _ in found] if versions else [key for key, _ in found if local_number(key) < 0]
            while keys:
                keys = await self._deliver(keys)
            at = more or (END if versions else ALL)
            await term.write([(name, prefix + at)])
        self.copied = True

    async def _deliver(self, keys: list[bytes]) -> list[bytes]:
        """Send the current values of a batch of items to the other region; return the keys still to be sent."""
        term = self._term
        sent_at = term.wall()
        updates, unsent = await self._read(keys)
        taken = await self._ask(UpdateBatch(term.spec.table, self._own, self._link, sent_at, updates))
        await self._settle([update for update in updates if update.key in taken])
        refused = [update.key for update in updates if update.key not in taken]
        self._pause_s = min(RETRY_MAX_S, 2 * self._pause_s or RETRY_S) if refused and not taken else 0.0
        if refused:
            await term.sleep(self._pause_s or RETRY_S)
        return unsent + refused

    async def _read(self, keys: list[bytes]) -> tuple[list[ItemUpdate], list[bytes]]:
        """Read as many items as fit in one message, once they are committed; return them and the remaining keys."""
        updates: list[ItemUpdate] = []
        size = 0
        while keys and size < DELIVERY_BYTES:
            window, keys = keys[:WINDOW_ITEMS], keys[WINDOW_ITEMS:]
            for update in await read_updates(self._term, window):
                updates.append(update)
                size += len(update.key) + len(update.image or b"")
        return updates, keys

    async def _ask(self, delivery: UpdateBatch) -> frozenset[bytes]:
        router, taken = self._routers[0], []
        if delivery.updates:
            with suppress(RpcError):
                taken = await self._term.rpc.call(router, calls.REPLICATE, delivery, self._timeout_s)
        if len(taken) < len(delivery.updates) and self._routers[0] == router:
            self._routers.rotate(-1)
        return frozenset(taken)

    async def _settle(self, updates: list[ItemUpdate]) -> None:
        def unmark(found: Found) -> None:
            marks = [self._family + each.key for each in updates if found[VERSION + each.key] == each.version.pack()]
            self._term.machine.write([(mark, None) for mark in marks if found[mark] is not None])

        await self._term.decide([family + each.key for each in updates for family in (VERSION, self._family)], unmark)
