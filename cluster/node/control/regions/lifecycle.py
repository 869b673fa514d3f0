"""Reconciles this region with global table membership (:mod:`cluster.core.regions.roster`), one commit at a time."""

from __future__ import annotations

import asyncio
import json
from typing import Any

import msgspec

from cluster.api import OPERATIONS, replicas
from cluster.core.errors import ApiError
from cluster.core.regions.roster import ACTIVE, ASKED, COPYING, FAILED, GONE, LEAVING, Replication, SharedSettings
from cluster.core.shape import RegionLink, StreamShape
from cluster.node import calls
from cluster.node.control.catalog import Catalog, TableRecord
from cluster.node.control.concurrency import in_turn
from cluster.node.control.index_lifecycle import entries
from cluster.node.control.regions.definition import Json, definition_of, next_request
from cluster.node.control.regions.gossip import Gossip, amend, learn
from cluster.node.control.regions.requests import ReplicaRequests, Serve, creation
from cluster.node.control.regions.scaler import Scaler
from cluster.node.control.shape_rollout import ShapeRollout, next_version
from cluster.node.control.state import ControlState
from cluster.node.rpc import RpcError

ASK_TIMEOUT_S = 1.0
REFUSED_RETRY_S = 30.0


class GlobalTables:
    """Manages global table replicas, in multi-region clusters only. :attr:`serve` wraps the given ``serve`` handler."""

    def __init__(self, state: ControlState, shapes: ShapeRollout, serve: Serve) -> None:
        self._state = state
        self._shapes = shapes
        self._serve = serve
        self._gossip = Gossip(state)
        self._not_before: dict[str, float] = {}
        self._scaler = Scaler(state, self._gossip, ReplicaRequests(state, self._gossip, serve).serve)
        self.serve = self._scaler.serve

    async def step(self) -> None:
        self._scaler.measure()
        await in_turn(list(self._state.acting().replications), self._reconcile)

    async def _reconcile(self, name: str) -> None:
        catalog = self._state.acting()
        row, table = catalog.replications[name], catalog.tables.get(name)
        heard = self._gossip.spread(row)
        if table is not None and catalog.replication_of(table) is not None:
            await self._tend(row, table)
        elif row.state == ASKED:
            await self._make(row)
        elif row.state < FAILED:
            await self._advance(row, row.region, GONE)
        elif heard:
            await self._state.commit(row, drop_replications=(name,))
            self._gossip.forget(name)
            self._not_before.pop(name, None)

    def located(self, placed: Json, catalog: Catalog) -> Json:
        """Add this region and each table's replica regions to a placement map, for tools that merge all regions."""
        config = self._state.config
        for table in placed["tables"]:
            row = catalog.replication_of(catalog.tables[table["name"]])
            active = sorted(name for name, seat in row.roster.seats.items() if seat.state == ACTIVE) if row else []
            table |= {"region": config.region, "cluster": config.cluster, "replicas": active if active[1:] else []}
            table["title"] = f"{table['name']}@{config.region}" if config.later_region else table["name"]
        return placed | {"region": config.region, "regions": len(config.regions)}

    async def _advance(self, row: Replication, region: str, state: int) -> None:
        await learn(self._state, row, row.roster.with_state(region, state))
        self._state.world.event("replica-advanced", table=row.roster.table, region=region, state=state)

    async def _make(self, row: Replication) -> None:
        roster = row.roster
        try:
            request = creation(roster.settings.definition, json.loads(roster.seats[row.region].overrides))
            request["description"]["GlobalTableVersion"] = replicas.VERSION
            await self._serve("CreateTable", request | {"name": roster.table})
        except ApiError as error:
            if error.kind not in ("ServiceUnavailableException", "InternalServerError"):
                self._state.world.event("replica-refused", table=roster.table, why=str(error))
                await self._advance(row, row.region, FAILED)

    async def _tend(self, row: Replication, table: TableRecord) -> None:
        if table.status not in ("ACTIVE", "UPDATING") or not await self._linked(row, table):
            return
        if row.state == ASKED:
            await self._advance(row, row.region, COPYING)
        elif row.state == ACTIVE:
            for region, seat in row.others.items():
                if seat.state == COPYING and await self._sent(table, [self._link(row, region)], drained=False):
                    await self._advance(row, region, ACTIVE)
            if row.others:
                await self._share_settings(row, table)
        elif row.state == COPYING:
            if all(seat.state != ACTIVE for seat in row.others.values()):  # nobody is left who could complete it
                await self._advance(row, row.region, LEAVING)
        elif row.state == LEAVING:
            staying = [self._link(row, region) for region, seat in row.others.items() if seat.state == ACTIVE]
            if await self._sent(table, staying, drained=True):
                await self._advance(row, row.region, GONE)
        elif _is_at_rest(table):
            await self._remove(table)

    async def _remove(self, table: TableRecord) -> None:
        """Delete this region's replica; keep it as a plain table if it has deletion protection the remover missed."""

        def alone(record: TableRecord | None) -> TableRecord:
            assert record is not None, "tables go only in the loop that this is part of"
            return msgspec.structs.replace(record, description=replicas.with_replicas(record.description, None))

        if table.description.get("DeletionProtectionEnabled"):
            await self._state.alter(table.name, alone)
        else:
            await self._follow(table, "DeleteTable", {})

    def _link(self, row: Replication, region: str) -> RegionLink:
        number = [each.name for each in self._state.config.regions].index(region)
        life = row.life if region == row.region else row.roster.seats[region].life
        return RegionLink(region, number, f"{row.roster.id}/{region}/{life}")

    async def _linked(self, row: Replication, table: TableRecord) -> bool:
        """Configure a table's groups with its replicas in other regions; return whether all have confirmed."""
        stream = table.shape.streamed if table.shape is not None else None
        if stream is None:
            return False
        if stream == self._with_links(row, stream):
            return self._shapes.installed(table)

        def change(record: TableRecord | None) -> TableRecord:
            assert record is not None, "tables go only in the loop that this is part of"
            catalog, shape = self._state.acting(), record.shape
            assert shape is not None
            assert shape.streamed is not None, "and so do streams"
            linked = self._with_links(catalog.replications[record.name], shape.streamed)
            return msgspec.structs.replace(record, shape=shape._replace(version=next_version(catalog), stream=linked))

        await self._state.alter(table.name, change)
        return False

    def _with_links(self, row: Replication, stream: StreamShape) -> StreamShape:
        links = tuple(self._link(row, region) for region, seat in row.others.items() if seat.state != ASKED)
        return stream._replace(own=self._link(row, row.region), links=links if row.state < FAILED else ())

    async def _sent(self, table: TableRecord, links: list[RegionLink], *, drained: bool) -> bool:
        """Whether every partition is copied to these regions and, if ``drained``, has no updates pending for them."""

        async def ask(group: str) -> bool:
            leader = self._state.fleet.leader_of(group)
            try:
                told = await self._state.rpc.call(leader, calls.REPLICATED, group, ASK_TIMEOUT_S) if leader else {}
            except RpcError:
                return False
            return all(link.id in told and told[link.id][drained] for link in links)

        return all(await asyncio.gather(*map(ask, table.groups)))

    async def _share_settings(self, row: Replication, table: TableRecord) -> None:
        """Sync a global table's shared settings. A replica that had the newest and now differs was changed locally, and
        publishes its own; any other adopts the newest. Only a replica in sync is auto scaled."""
        state, settings = self._state, row.roster.settings
        if not _is_at_rest(table) or state.world.now() < self._not_before.get(table.name, 0.0):
            return
        has = definition_of(table)
        step, followed = next_request(has, settings.definition), row.applied == settings[:2]
        if step is not None and not followed:
            await self._follow(table, *step)
        elif step is not None or not followed:
            newest = settings if step is None else SharedSettings(settings.version + 1, row.region, has)
            news = row.roster._replace(settings=newest)
            await amend(state, row, lambda now: now._replace(roster=now.roster.merged(news), applied=newest[:2]))
        else:
            await self._scaler.adjust(row, table)

    async def _follow(self, table: TableRecord, operation: str, members: Json) -> None:
        try:
            request: Any = OPERATIONS[operation].check({"TableName": table.description["TableName"], **members})
            await self._serve(operation, request | {"name": table.name})
        except ApiError as error:
            self._not_before[table.name] = self._state.world.now() + REFUSED_RETRY_S
            self._state.world.event("replica-refused", table=table.name, why=str(error))


def _is_at_rest(table: TableRecord) -> bool:
    indexes = all(entry["IndexStatus"] == "ACTIVE" for entry in entries(table.description))
    return table.status == "ACTIVE" and indexes and (table.ttl is None or table.ttl.settled)
