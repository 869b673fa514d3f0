"""What items were before they were changed, so that a router can show them as they were seconds ago.

Whoever is about to change an item reads it first and tells the other routers, since the reader may come to any of them.
"""

from __future__ import annotations

from collections import deque

from cluster.api.mentioned import Mention
from cluster.core.api_faults import SECONDS_MAX
from cluster.core.commands import Command, Outcome
from cluster.core.errors import ApiError
from cluster.core.items import normalise_item
from cluster.core.keys import encode_key
from cluster.node import calls
from cluster.node.config import NodeConfig
from cluster.node.router.services import RouterServices
from cluster.node.rpc import Responder, Rpc
from cluster.world import World

ITEMS_MAX = 10_000
"""Beyond it, the item that was first changed is forgotten."""

Version = tuple[str, bytes, Outcome]
"""The catalog's name of a table, a key, and what a read of the item gave."""


class Past:
    """Earlier versions of items, each with the time when it was overwritten, for serving stale reads."""

    def __init__(self, world: World, config: NodeConfig, rpc: Rpc) -> None:
        self._world = world
        self._rpc = rpc
        self._others = [peer.name for peer in config.of_role("router") if peer.name != config.name]
        self._versions: dict[tuple[str, bytes], deque[tuple[float, Outcome]]] = {}
        rpc.register(calls.API_FAULT_PAST, self._told, Version)

    def clear(self) -> None:
        self._versions.clear()

    async def note(self, mention: Mention, services: RouterServices) -> None:
        """Read an item that a caller is about to change, and save that version on all routers."""
        table = await services.table(mention.table)
        schema, content = table.schema, mention.content or {}
        try:
            key = encode_key(schema.key, normalise_item({name: content[name] for name in schema.key.names}))
            was = await services.run(table, Command("get", schema.name, key, consistent=True))
        except (ApiError, KeyError):
            return  # the write will be refused, or find out by itself
        self._keep(table.table.name, key, was)
        for router in self._others:
            self._rpc.notify(router, calls.API_FAULT_PAST, (table.table.name, key, was))

    def at(self, table: str, key: bytes, moment: float) -> Outcome | None:
        """Return an item as it was at ``moment``; None if it is not known to have changed since."""
        return next((was for until, was in self._versions.get((table, key), ()) if until > moment), None)

    def changed_since(self, table: str, moment: float) -> dict[bytes, Outcome]:
        """The items of a table that changed after ``moment``, as they were then, by key."""
        return {key: was for name, key in self._versions if name == table and (was := self.at(table, key, moment))}

    def _told(self, sender: str, version: Version, responder: Responder) -> None:
        self._keep(*version)

    def _keep(self, table: str, key: bytes, was: Outcome) -> None:
        now = self._world.now()
        if len(self._versions) >= ITEMS_MAX and (table, key) not in self._versions:
            del self._versions[next(iter(self._versions))]
        versions = self._versions.setdefault((table, key), deque())
        while versions and versions[0][0] < now - SECONDS_MAX:
            versions.popleft()
        versions.append((now, was))
