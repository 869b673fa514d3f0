"""Entry point for cross-region replication: a router forwards each update to the leader for its key.

So a region need know nothing of another's partitions. Replicated writes are never throttled, and take no capacity.
"""

from __future__ import annotations

import asyncio

from cluster.core.errors import ApiError
from cluster.core.regions.versions import ItemUpdate, UpdateBatch
from cluster.core.routing import RESTORING
from cluster.node import calls
from cluster.node.router.dispatch import Dispatch
from cluster.node.routes import CachedTable, MapUnavailable, Routes
from cluster.node.rpc import Rpc


class RegionGateway:
    """A router's handler for the ``replicate`` RPC, which delivers item updates from other regions."""

    def __init__(self, rpc: Rpc, routes: Routes, dispatch: Dispatch) -> None:
        self._routes = routes
        self._dispatch = dispatch
        rpc.register_async(calls.REPLICATE, self._replicate, UpdateBatch)

    async def _replicate(self, sender: str, delivery: UpdateBatch) -> list[bytes]:
        """Forward another region's updates to their leaders; return the keys that need not be sent again."""
        table = await self._table(delivery.table)
        if table is None or table.table.status == RESTORING:  # the archived rows would overwrite the updates
            return []
        by_group: dict[str, list[ItemUpdate]] = {}
        try:
            for update in delivery.updates:
                by_group.setdefault((await self._dispatch.route(table, update.key)).group, []).append(update)
        except ApiError:
            return []
        parts = [self._hand_on(table, delivery._replace(updates=updates)) for updates in by_group.values()]
        return [key for taken in await asyncio.gather(*parts) for key in taken]

    async def _table(self, name: str) -> CachedTable | None:
        table = self._routes.table(name)
        if table is not None and not table.stale and table.table.status != RESTORING:
            return table
        try:
            return await self._routes.fetch_table(name)
        except MapUnavailable:
            return table

    async def _hand_on(self, table: CachedTable, part: UpdateBatch) -> list[bytes]:
        key = part.updates[0].key
        try:
            return list(
                await self._dispatch.ask_leader(table, key, calls.REPLICATE_APPLY, part, list[bytes], again=True)
            )
        except ApiError:
            return []
