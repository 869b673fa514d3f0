"""A storage node's data keys: in memory only, refreshed in the background, statically stable [P22 §6.5].

Every replica asks for its key as soon as it knows its shape, whether it leads or not, so that a fail-over needs no key
service. Only the service's word that a customer key is disabled takes a data key away, or hours of silence.
"""

from __future__ import annotations

import asyncio
from dataclasses import dataclass

from cluster.core.access.directory import Envelope
from cluster.node import calls
from cluster.node.access.client import REFRESH_AFTER_S, IdentityClient, IdentityUnavailable
from cluster.node.replicas.partitions import Partition, Partitions
from cluster.node.rpc import RpcError
from cluster.store.cipher import NO_KEY, ImageCipher

RETRY_S = 0.5
"""Between two attempts for a key that is not here."""


@dataclass(slots=True)
class _Held:
    cipher: ImageCipher
    wanted_at: float
    confirmed_at: float = 0.0


class Keyring:
    """Caches a node's table ciphers by wrapped data key (envelope). Idle if no table is encrypted."""

    def __init__(self, partitions: Partitions) -> None:
        self._partitions = partitions
        self._world = partitions.world
        self._service = IdentityClient(partitions.config, partitions.rpc)
        self._held: dict[Envelope, _Held] = {}
        partitions.on_added.append(self._supply)
        partitions.rpc.register_async(calls.ACCESS_CHANGED, self._changed, tuple[int, list[str]])

    def _supply(self, partition: Partition) -> None:
        partition.machine.cipher_of = self.cipher_of

    def cipher_of(self, envelope: Envelope) -> ImageCipher:
        """Return a table's cipher at once; its key may arrive later. It is cached while in use or requested."""
        held = self._held.get(envelope)
        if held is None:
            held = self._held[envelope] = _Held(ImageCipher(self._world.rng), 0.0)
            self._world.spawn(self._keep(envelope, held), "data-key")
        held.wanted_at = self._world.now()
        return held.cipher

    async def unlocked(self, envelope: Envelope) -> ImageCipher:
        """Return a table's cipher with its data key loaded, for immediate use. Raises :class:`RpcError`."""
        cipher = self.cipher_of(envelope)
        if cipher.refusal == NO_KEY:
            await self._refresh(envelope, self._held[envelope])
        if cipher.refusal is not None:
            raise RpcError(*cipher.refusal)
        return cipher

    async def _changed(self, sender: str, params: tuple[int, list[str]]) -> None:
        self._service.heard_of(params[0])
        concerned = [self._refresh(*one) for one in self._held.items() if one[0].key in params[1]]
        if not all(await asyncio.gather(*concerned)):
            raise RpcError("behind", "the key service does not answer")

    async def _keep(self, envelope: Envelope, held: _Held) -> None:
        while self._using(held) or self._world.now() - held.wanted_at <= REFRESH_AFTER_S:
            await self._refresh(envelope, held)
            for partition in self._using(held) if held.cipher.refusal == NO_KEY else ():
                await self._partitions.transfer_leadership(partition)  # this node may have started during an outage
            await self._world.sleep(RETRY_S if held.cipher.refusal == NO_KEY else REFRESH_AFTER_S)
        self._held.pop(envelope).cipher.lock()

    def _using(self, held: _Held) -> list[Partition]:
        return [partition for partition in self._partitions if partition.machine.cipher is held.cipher]

    async def _refresh(self, envelope: Envelope, held: _Held) -> bool:
        """Fetch a data key, and unlock or lock its cipher accordingly; return whether the key service answered."""
        cipher = held.cipher
        try:
            data_key = await self._service.ask(calls.UNWRAP, envelope, refreshing=cipher.refusal != NO_KEY)
        except IdentityUnavailable:
            if (
                cipher.refusal is None
                and self._world.now() - held.confirmed_at > self._partitions.config.limits.keep_secrets_s
            ):
                self._world.event("data-key-expired", key=envelope.key)
                cipher.lock()
            return False
        held.confirmed_at = self._world.now()
        if data_key is None:
            cipher.lock(envelope.key)
        elif cipher.refusal is not None:
            cipher.unlock(data_key)
        return True
