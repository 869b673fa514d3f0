"""The identity service (IAM in small) and the key service (KMS in small), together on one node a zone.

Both answer from a copy of the control plane's directory (:mod:`cluster.core.access.directory`), which a node fetches
when it hears of a later version. Routers and storage nodes cache the answers, and go on with them while the node is
away (static stability, P22 §6.5), so that it may be killed.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress
from typing import Any

import msgspec

from cluster.core.access.directory import CustomerKey, Directory, Envelope, User
from cluster.node import calls
from cluster.node.access.vault import Vault
from cluster.node.config import NodeConfig
from cluster.node.rpc import Responder, Rpc, RpcError
from cluster.world import World

PULL_TIMEOUT_S = 0.3

_directory = msgspec.msgpack.Decoder(Directory)


class IdentityService:
    """The ``identity`` node role: serves credentials to routers, and wraps and unwraps data keys."""

    def __init__(self, world: World, config: NodeConfig, rpc: Rpc) -> None:
        self._rpc = rpc
        self._secrets = {config.identity.access_key: config.identity.secret_key} if config.identity else {}
        self._vault = Vault(config, world.rng)
        sources = config.of_role("autoadmin", near=config.az) + config.of_role("identity")
        self._sources = [peer.name for peer in sources if peer.name != config.name]
        self._directory = Directory(-1, [], [])
        self._users: dict[str, User] = {}
        """By access key."""
        self._keys: dict[str, CustomerKey] = {}
        self._pulling = asyncio.Lock()
        self._pulls = 0
        self._asked = 0
        rpc.register(calls.SECRET, self._secret, str)
        rpc.register(calls.DIRECTORY, lambda sender, _, responder: responder.reply(self._directory))
        rpc.register_async(calls.ACCESS_CHANGED, self._changed, tuple[int, list[str]])
        rpc.register_async(calls.PRINCIPAL, self._principal, tuple[int, str])
        rpc.register_async(calls.NEW_SECRET, self._new_secret, str)
        rpc.register_async(calls.WRAP, self._wrap, tuple[str, Envelope | None])
        rpc.register_async(calls.UNWRAP, self._unwrap, tuple[int, Envelope])

    async def start(self) -> None:
        """Do nothing at startup: the identity service serves from memory."""

    async def stop(self) -> None:
        """Do nothing at shutdown: the identity service has no state to save."""

    def status(self) -> dict[str, Any]:
        return {"keys": len(self._secrets) + len(self._users), "customer_keys": len(self._keys), "asked": self._asked}

    async def _changed(self, sender: str, params: tuple[int, list[str]]) -> None:
        await self._reach(params[0])

    async def _reach(self, version: int) -> None:
        """Update the local directory of users and keys to at least ``version``. Raises :class:`RpcError`."""
        if self._directory.version < version:
            pulls = self._pulls
            async with self._pulling:
                if pulls == self._pulls:  # else another caller has tried meanwhile
                    await self._pull(version)
        if self._directory.version < version:
            raise RpcError("behind", self._directory.version)

    async def _pull(self, version: int) -> None:
        for source in self._sources:
            with suppress(RpcError):
                found: Directory = await self._rpc.start(source, calls.DIRECTORY, None, PULL_TIMEOUT_S, _directory)
                if found.version >= version:
                    self._directory = found
                    self._users = {key: user for user in found.users for key in user.access_keys}
                    self._keys = {key.arn: key for key in found.keys}
                    break
        self._pulls += 1

    def _serve(self, sender: str, role: str) -> None:
        self._asked += 1
        if not sender.startswith(f"{role}-"):
            raise RpcError("forbidden", f"only {role} nodes are told that")

    # --- identity ---

    def _secret(self, sender: str, access_key: str, responder: Responder) -> None:
        """Give a router the secret for the cluster's own access key, which needs no directory lookup."""
        self._asked += 1
        if not sender.startswith("router-"):
            responder.refuse("forbidden", "secrets are handed to routers only")
        else:
            responder.reply(self._secrets.get(access_key))

    async def _principal(self, sender: str, params: tuple[int, str]) -> tuple[int, tuple[str, User] | None]:
        self._serve(sender, "router")
        version, access_key = params
        await self._reach(version)
        user = self._users.get(access_key)
        return self._directory.version, None if user is None else (self._vault.secret_of(access_key), user)

    async def _new_secret(self, sender: str, access_key: str) -> str:
        self._serve(sender, "autoadmin")
        return self._vault.secret_of(access_key)

    # --- keys ---

    async def _wrap(self, sender: str, params: tuple[str, Envelope | None]) -> Envelope:
        """Wrap a new data key, or another envelope's, under a customer key. The caller checks both are enabled."""
        self._serve(sender, "autoadmin")
        key, before = params
        return self._vault.wrap(key, self._vault.new_data_key() if before is None else self._open(before))

    async def _unwrap(self, sender: str, params: tuple[int, Envelope]) -> tuple[int, bytes | None]:
        """Return the directory version and an envelope's data key (None while its customer key is disabled)."""
        self._serve(sender, "storage")
        version, envelope = params
        await self._reach(version)
        if envelope.key and envelope.key not in self._keys:
            await self._reach(self._directory.version + 1)
        key = self._keys.get(envelope.key)
        enabled = not envelope.key or (key is not None and not key.disabled_at)
        return self._directory.version, self._open(envelope) if enabled else None

    def _open(self, envelope: Envelope) -> bytes:
        data_key = self._vault.unwrap(envelope)
        if data_key is None:
            raise RpcError("foreign-envelope", envelope.key)
        return data_key
