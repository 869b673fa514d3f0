"""A router's cache of secrets and policies, statically stable: it outlives the identity service [P22 §6.5].

A cached result is refreshed in the background and kept in use, for a stated extended time, while identity cannot be
reached. Only a caller whose key this router has never seen is hurt by an outage.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass

import msgspec

from cluster.api.accounts import account_of
from cluster.api.tables import ACCOUNT
from cluster.core.access.directory import USER_KEY, User
from cluster.core.access.policy import Principal, read_policy
from cluster.core.probes import probe
from cluster.node import calls
from cluster.node.access.client import CALL_TIMEOUT_S, REFRESH_AFTER_S, IdentityClient, IdentityUnavailable
from cluster.node.config import NodeConfig
from cluster.node.rpc import Rpc, RpcError
from cluster.wire.sigv4 import Trust
from cluster.world import World

UNKNOWN_FOR_S = 5.0
"""How long "no such key" is believed, so that a wrong key cannot be used to hammer identity."""

RETRY_S = 5.0
CACHED_KEYS_MAX = 10_000


class NotAtHand(Exception):
    """Nothing that may still be used is cached for ``access_key``."""

    def __init__(self, access_key: str) -> None:
        super().__init__(access_key)
        self.access_key = access_key


@dataclass(slots=True)
class _Entry:
    secret: str | Trust | None
    principal: Principal
    fetched: float
    refreshing: bool = False


class CredentialCache:
    """A router's cache of secrets and principals, by access key."""

    def __init__(self, world: World, config: NodeConfig, rpc: Rpc) -> None:
        self._world = world
        self._rpc = rpc
        self._identity = IdentityClient(config, rpc)
        self._keep_s = config.limits.keep_secrets_s
        self._anybody = config.any_credentials
        self._entries: dict[str, _Entry] = {}

    def at_hand(self, access_key: str) -> str | Trust | None:
        """Return an access key's cached secret; for an unknown key None, or trust if any credentials are accepted.
        Raises :class:`NotAtHand` if the identity service must be asked. Starts a background refresh when one is due."""
        entry = self._entries.get(access_key)
        if entry is None:
            raise NotAtHand(access_key)
        if entry.secret is Trust.ANY_SIGNATURE:
            return Trust.ANY_SIGNATURE  # for good: the cluster's own key never changes
        age_s = self._world.now() - entry.fetched
        if age_s > self._keep_s or (entry.secret is None and age_s >= UNKNOWN_FOR_S):
            raise NotAtHand(access_key)
        if entry.secret is not None and age_s > REFRESH_AFTER_S and not entry.refreshing:
            entry.refreshing = True
            self._world.spawn(self._refresh(access_key, entry), "credentials-refresh")
        return entry.secret

    def is_trusted(self, access_key: str) -> bool:
        """Whether any signature will do for an access key. Raises :class:`NotAtHand`."""
        return self._anybody and self.at_hand(access_key) is Trust.ANY_SIGNATURE

    def principal(self, access_key: str) -> Principal:
        """Return the principal that owns an access key. :meth:`at_hand` must have just succeeded for the key."""
        return self._entries[access_key].principal

    async def fetch(self, access_key: str) -> None:
        """Fetch and cache an access key's secret from the identity service. Raises :class:`IdentityUnavailable`."""
        secret, principal = await (self._of_user if USER_KEY.fullmatch(access_key) else self._of_root)(access_key)
        if len(self._entries) >= CACHED_KEYS_MAX:  # made-up keys must not push out those that an outage needs
            self._entries = {key: entry for key, entry in self._entries.items() if isinstance(entry.secret, str)}
        self._entries[access_key] = _Entry(secret, principal, self._world.now())

    async def _of_user(self, access_key: str) -> tuple[str | Trust | None, Principal]:
        found = await self._identity.ask(calls.PRINCIPAL, access_key, refreshing=access_key in self._entries)
        if found is None:
            return None, Principal("")
        secret, user = msgspec.convert(found, tuple[str, User])
        rules = tuple(rule for text in user.policies.values() for rule in read_policy(text))
        return secret, Principal(user.account, user.name, rules)

    async def _of_root(self, access_key: str) -> tuple[str | Trust | None, Principal]:
        for node in self._identity.nodes:
            try:
                secret = await self._rpc.call(node, calls.SECRET, access_key, CALL_TIMEOUT_S)
            except RpcError:
                continue
            if secret is not None:
                return secret, Principal(ACCOUNT)
            return Trust.ANY_SIGNATURE if self._anybody else None, Principal(account_of(access_key))
        raise IdentityUnavailable(access_key)

    async def changed(self, sender: str, params: tuple[int, list[str]]) -> None:
        """Evict and refetch the access keys that changed in a directory version. An outdated entry is never used again,
        even if the identity service is down: it may have been revoked."""
        self._identity.heard_of(params[0])
        for access_key in [key for key in params[1] if self._entries.pop(key, None) is not None]:
            self._world.spawn(self._fetch_again(access_key), "credentials-changed")

    async def _fetch_again(self, access_key: str) -> None:
        with suppress(IdentityUnavailable):
            await self.fetch(access_key)

    @probe("secret-refresh")
    async def _refresh(self, access_key: str, entry: _Entry) -> None:
        try:
            await self.fetch(access_key)
        except IdentityUnavailable:
            await self._world.sleep(RETRY_S)
        finally:
            entry.refreshing = False
