"""Global tables at the leader of a group: it gives its own writes their versions, and takes those of other regions
that win (:mod:`cluster.core.regions.versions`). Both go the way of every write, into indexes and the stream."""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine
from contextlib import suppress
from functools import partial
from typing import Any
from zlib import crc32

from cluster.core.items import image_body
from cluster.core.keys import local_number
from cluster.core.regions import versions
from cluster.core.regions.versions import VERSION, ItemUpdate, UpdateBatch, Version, version_of
from cluster.core.side import END
from cluster.node.replicas.answers import not_leader, replica_of
from cluster.node.replicas.host import ReplicaHost
from cluster.node.replicas.replica import Replica
from cluster.node.rpc import Responder, RpcError
from cluster.node.storage.regions.sender import COPIED, WINDOW_ITEMS, RegionSender
from cluster.node.storage.regions.sweep import sweep_forever
from cluster.node.storage.regions.term import Found, NotServing, Over, Term, decide, propose


class Replicator:
    """Replicates global tables between regions on a storage node. Serves ``replicate-apply`` for routers,
    ``replicated`` for the control plane and ``item-sums`` for the scrub."""

    def __init__(self, host: ReplicaHost) -> None:
        self._host = host
        self._led: dict[str, tuple[Term, dict[str, RegionSender]]] = {}
        self.wins = versions.wins
        host.on_replica.append(self._adopt)
        host.on_change.append(self._look)
        host.on_gone.append(self._end)
        host.rpc.register_async("replicate-apply", self._apply, tuple[str, UpdateBatch])
        host.rpc.register("replicated", self._progress, str)
        host.rpc.register_async("item-sums", self._sums, tuple[str, bytes])

    # --- leading ---

    def _adopt(self, replica: Replica) -> None:
        replica.proposer.replicate = partial(self._written, replica)

    def _look(self, replica: Replica) -> None:
        group, stream = replica.spec.group, replica.proposer.stream
        if group in self._led and self._led[group][0].lasts:
            return
        self._end(group)
        if stream is not None and stream.own is not None and (term := Term(self._host, replica)).lasts:
            senders = {link.region: RegionSender(term, link) for link in term.links}
            self._led[group] = term, senders
            self._spawn(self._lead(term, list(senders.values())))

    def _end(self, group: str) -> None:
        for sender in self._led.pop(group)[1].values() if group in self._led else ():
            sender.wake.set()

    def _spawn(self, work: Coroutine[Any, Any, None]) -> None:
        async def for_the_term() -> None:
            with suppress(Over):
                await work

        self._host.world.spawn(for_the_term(), "replicate").add_done_callback(lambda _: work.close())

    async def _lead(self, term: Term, senders: list[RegionSender]) -> None:
        # Writes that were decided by an earlier shape have no marks. Behind this one they are applied, and get copied.
        await term.write([(COPIED, None)])
        for sender in senders:
            self._spawn(sender.run())
            self._spawn(sender.copy())
        await sweep_forever(term)

    # --- writes ---

    def _written(self, replica: Replica, key: bytes, image: bytes | None) -> None:
        """Version a local write. Item timestamps will not do: transactions use their start, and checks set them."""
        proposer = replica.proposer
        proposer.clock = max(proposer.clock + 1, int(replica.time.wall() * 1e6))
        self._keep(replica, ItemUpdate(key, image, Version(proposer.clock, self._host.config.region)), "")

    def _keep(self, replica: Replica, update: ItemUpdate, source: str) -> None:
        assert replica.proposer.stream is not None
        links = [link for link in replica.proposer.stream.links if link.region != source]
        propose(replica, versions.rows_of(update, links))
        _, senders = self._led.get(replica.spec.group, (None, {}))
        for link in links:
            if link.region in senders:
                senders[link.region].owe(update.key)

    async def _apply(self, sender: str, params: tuple[str, UpdateBatch]) -> list[bytes]:
        """Apply updates from another region; return the keys of those committed or superseded by a local version."""
        group, delivery = params
        replica = replica_of(self._host, group)
        if not replica.serving:
            raise not_leader(replica)

        async def take(window: list[ItemUpdate]) -> list[bytes]:
            keys = [family + update.key for update in window for family in (b"", VERSION)]
            try:
                return await decide(self._host, replica, keys, partial(self._take, replica, delivery, window))
            except NotServing:
                return []

        updates = [update for update in delivery.updates if replica.spec.holds(update.key)]
        windows = [updates[at : at + WINDOW_ITEMS] for at in range(0, len(updates), WINDOW_ITEMS)]
        return [key for taken in await asyncio.gather(*map(take, windows)) for key in taken]

    def _take(self, replica: Replica, delivery: UpdateBatch, updates: list[ItemUpdate], found: Found) -> list[bytes]:
        proposer, taken = replica.proposer, []
        if not versions.is_expected(delivery, proposer.stream, replica.time.wall()):
            return []
        for update in updates:
            key = update.key
            if self.wins(update.version, version_of(found[key], found[VERSION + key])):
                if key in proposer.intents:  # a transaction counts on the item as it is
                    proposer.on_conflict(key)
                    continue
                if proposer.outbox is not None and proposer.outbox.full:
                    continue
                proposer.clock = max(proposer.clock, update.version.stamp)
                proposer.stage(key, found[key], update.image, 0, delivery.source.region)
                self._keep(replica, update, delivery.source.region)
            taken.append(key)
        return taken

    # --- what others want to know ---

    def _progress(self, sender: str, group: str, responder: Responder) -> None:
        """Reply, by remote replica id, whether the initial copy is complete and whether no updates are pending."""
        term, senders = self._led.get(group, (None, {}))
        if term is None or not term.lasts or not term.replica.serving:
            responder.refuse("not-leader", "")
        else:
            responder.reply(
                {link.id: (senders[link.region].copied, senders[link.region].drained) for link in term.links}
            )

    async def _sums(self, sender: str, params: tuple[str, bytes]) -> tuple[dict[bytes, Any], bytes | None]:
        """Return the checksums and versions of a page of items from a key on, and the next key (None at the end)."""
        group, start = params
        if group not in self._led:
            raise RpcError("not-leader", "")
        term, sums = self._led[group][0], {}
        try:
            keys, more = await term.keys(max(start, END), b"")
            keys = [key for key in keys if local_number(key) < 0]
            for at in range(0, len(keys), WINDOW_ITEMS):
                for update in await term.updates(keys[at : at + WINDOW_ITEMS]):
                    if update.image is not None:
                        sums[update.key] = crc32(image_body(update.image)), *update.version
        except Over:
            raise RpcError("not-leader", "") from None
        return sums, more
