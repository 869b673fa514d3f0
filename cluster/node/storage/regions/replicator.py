"""Global tables at the leader of a group: it gives its own writes their versions, and takes those of other regions
that win (:mod:`cluster.core.regions.versions`). Both go the way of every write, into indexes and the stream."""

from __future__ import annotations

import asyncio
from functools import partial
from typing import Any
from zlib import crc32

from cluster.core.items import image_body
from cluster.core.keys import local_number
from cluster.core.regions import versions
from cluster.core.regions.versions import VERSION, ItemUpdate, UpdateBatch, Version, version_of
from cluster.core.shape import StreamShape
from cluster.core.side import END
from cluster.node import calls
from cluster.node.replicas.term import Found, NotServing, Term, TermLocal, Terms
from cluster.node.storage.regions.sender import COPIED, WINDOW_ITEMS, RegionSender, read_updates
from cluster.node.storage.regions.sweep import sweep_forever


class _Outbound:
    """The senders of one group for one term. They are replaced whenever the table's regions change."""

    def __init__(self, term: Term) -> None:
        self._term = term
        self.stream: StreamShape | None = None
        self.senders: dict[str, RegionSender] = {}
        term.machine.replicate = self._written
        term.on_end.append(self._stop)

    def follow_schema(self) -> None:
        stream = self._term.machine.stream
        if stream == self.stream:
            return
        self._stop()
        self.stream = stream
        if stream is not None and stream.own is not None:
            term = self._term.as_long_as(lambda: self.stream is stream)
            self.senders = {link.region: RegionSender(term, stream.own, link) for link in stream.links}
            term.spawn(self._run(term, stream, list(self.senders.values())), "replicate")

    def _stop(self) -> None:
        while self.senders:
            self.senders.popitem()[1].wake.set()

    async def _run(self, term: Term, stream: StreamShape, senders: list[RegionSender]) -> None:
        # Writes that were decided by an earlier shape have no marks. Behind this one they are applied, and get copied.
        await term.write([(COPIED, None)])
        for sender in senders:
            term.spawn(sender.run(), "replicate")
            term.spawn(sender.copy(), "replicate")
        await sweep_forever(term, stream)

    def _written(self, key: bytes, image: bytes | None) -> None:
        """Version a local write. Item timestamps will not do: transactions use their start, and checks set them."""
        machine = self._term.machine
        machine.clock = max(machine.clock + 1, int(self._term.wall() * 1e6))
        self.queue(ItemUpdate(key, image, Version(machine.clock, self._term.config.region)), "")

    def queue(self, update: ItemUpdate, source: str) -> None:
        """Store an item's version, and mark the item as pending for every region but its ``source``."""
        machine = self._term.machine
        assert machine.stream is not None
        links = [link for link in machine.stream.links if link.region != source]
        machine.write(versions.rows_of(update, links))
        for link in links:
            if link.region in self.senders:
                self.senders[link.region].owe(update.key)


class Replicator:
    """Replicates global tables between regions on a storage node. Serves ``replicate-apply`` for routers,
    ``replicated`` for the control plane and ``item-sums`` for the scrub."""

    def __init__(self, terms: Terms) -> None:
        self._terms = terms
        self._outbound = TermLocal(_Outbound)
        self.wins = versions.wins
        terms.on_change.append(lambda term: self._outbound.of(term).follow_schema())
        terms.rpc.register_async(calls.REPLICATE_APPLY, self._apply, tuple[str, UpdateBatch])
        terms.rpc.register_async(calls.REPLICATED, self._progress, str)
        terms.rpc.register_async(calls.ITEM_SUMS, self._sums, tuple[str, bytes])

    async def _apply(self, sender: str, params: tuple[str, UpdateBatch]) -> list[bytes]:
        """Apply updates from another region; return the keys of those committed or superseded by a local version."""
        group, delivery = params
        term = self._terms.serving(group)

        async def take(window: list[ItemUpdate]) -> list[bytes]:
            keys = [family + update.key for update in window for family in (b"", VERSION)]
            try:
                return await term.try_decide(keys, partial(self._take, term, delivery, window))
            except NotServing:
                return []

        updates = [update for update in delivery.updates if term.spec.holds(update.key)]
        windows = [updates[at : at + WINDOW_ITEMS] for at in range(0, len(updates), WINDOW_ITEMS)]
        return [key for taken in await asyncio.gather(*map(take, windows)) for key in taken]

    def _take(self, term: Term, delivery: UpdateBatch, updates: list[ItemUpdate], found: Found) -> list[bytes]:
        machine, taken = term.machine, []
        if not versions.is_expected(delivery, machine.stream, term.wall()):
            return []
        for update in updates:
            key = update.key
            if self.wins(update.version, version_of(found[key], found[VERSION + key])):
                if key in machine.intents:  # a transaction counts on the item as it is
                    machine.on_conflict(key)
                    continue
                if machine.outbox is not None and machine.outbox.full:
                    continue
                machine.clock = max(machine.clock, update.version.stamp)
                machine.stage(key, found[key], update.image, 0, delivery.source.region)
                self._outbound.of(term).queue(update, delivery.source.region)
            taken.append(key)
        return taken

    def _global(self, group: str) -> tuple[Term, StreamShape]:
        term = self._terms.serving(group)
        stream = self._outbound.of(term).stream
        if stream is None or stream.own is None:
            raise NotServing
        return term, stream

    async def _progress(self, sender: str, group: str) -> dict[str, tuple[bool, bool]]:
        """By remote replica id: whether the initial copy is complete, and whether no updates are pending."""
        term, stream = self._global(group)
        senders = self._outbound.of(term).senders
        return {link.id: (senders[link.region].copied, senders[link.region].drained) for link in stream.links}

    async def _sums(self, sender: str, params: tuple[str, bytes]) -> tuple[dict[bytes, Any], bytes | None]:
        """Return the checksums and versions of a page of items from a key on, and the next key (None at the end)."""
        group, start = params
        term, sums = self._global(group)[0], {}
        rows, more = await term.read(max(start, END), b"")
        keys = [key for key, _ in rows if local_number(key) < 0]
        for at in range(0, len(keys), WINDOW_ITEMS):
            for update in await read_updates(term, keys[at : at + WINDOW_ITEMS]):
                if update.image is not None:
                    sums[update.key] = crc32(image_body(update.image)), *update.version
        return sums, more
