"""The lifecycle of a global secondary index: its partitions, its entry in the partition schema, and its states.

An index is a table of its own in the catalog, under a name that no caller can use, with groups of its own. The index's
entry in its table's description says how far it is:

===========================  ==============================================================================
entry                        the next step
===========================  ==============================================================================
CREATING, with the table     make its partitions; tell the table's groups of it; ACTIVE together with the table
CREATING, Backfilling false  make its partitions; then tell the table's groups of it and have them fill it in
CREATING, Backfilling true   once every group has filled it in: ACTIVE
UPDATING                     its new throughput, kept in the record's ``index_changes``, becomes true
DELETING                     once no group maintains it: its partitions go, then the entry
===========================  ==============================================================================

Each step is one commit of what the catalog then holds, so that a successor goes on where this node stopped.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from typing import Any

import msgspec

from cluster.api import create_table
from cluster.api.warm_throughput import settled
from cluster.core.keys import partition_bounds
from cluster.core.placement import CannotPlace
from cluster.core.routing import RESTORING
from cluster.core.shape import (
    IndexShape,
    Shape,
    global_indexes,
    index_table,
    is_index_table,
    key_of,
    local_indexes,
    types_of,
)
from cluster.node import calls
from cluster.node.control.access.encryption import with_envelope
from cluster.node.control.catalog import Catalog, GroupRecord, Placed, TableRecord
from cluster.node.control.concurrency import in_turn
from cluster.node.control.shape_rollout import ShapeRollout, next_version
from cluster.node.control.state import ControlState
from cluster.node.rpc import RpcError

ASK_TIMEOUT_S = 1.0

Entry = dict[str, Any]


def entries(description: dict[str, Any]) -> list[Entry]:
    """A description's global indexes."""
    return list(description.get("GlobalSecondaryIndexes") or ())


def with_entries(description: dict[str, Any], changed: list[Entry]) -> dict[str, Any]:
    """A description with these global indexes; its attribute definitions are those that some key still uses."""
    shown = {**description, "GlobalSecondaryIndexes": changed}
    if not changed:
        del shown["GlobalSecondaryIndexes"]
    schemas = [shown["KeySchema"]]
    schemas += [entry["KeySchema"] for entry in [*changed, *(shown.get("LocalSecondaryIndexes") or ())]]
    used = {part["AttributeName"]: None for schema in schemas for part in schema}
    shown["AttributeDefinitions"] = [d for d in shown["AttributeDefinitions"] if d["AttributeName"] in used]
    return shown


def change_entry(description: dict[str, Any], name: str, change: Callable[[Entry], Entry | None]) -> dict[str, Any]:
    """A description with one index's entry changed, or taken out."""
    found = [change(entry) if entry["IndexName"] == name else entry for entry in entries(description)]
    return with_entries(description, [entry for entry in found if entry is not None])


def first_shape(name: str, description: dict[str, Any], version: int) -> Shape | None:
    """Return a new table's partition schema, with its local indexes. Global ones are added with their partitions."""
    if "LocalSecondaryIndexes" not in description and "GlobalSecondaryIndexes" not in description:
        return None
    key = key_of(description["KeySchema"], types_of(description))
    return Shape(version, name, key, local_indexes(description))


def first_groups(
    state: ControlState, table: str, table_id: str, bounds: Sequence[tuple[bytes, bytes]]
) -> tuple[GroupRecord, ...]:
    """Place the groups of a new table or index, one for each key range. Raises :class:`CannotPlace`."""
    groups = []
    for number, ((start, end), chosen) in enumerate(zip(bounds, state.place(len(bounds)), strict=True)):
        members = tuple(Placed(n, c.node, c.az, c.rack, c.disk) for n, c in enumerate(chosen, start=1))
        groups.append(GroupRecord(f"{table_id[:8]}-{number:03d}", table, start, end, members, len(members) + 1))
    return tuple(groups)


def activated(record: TableRecord) -> TableRecord:
    """Return a table record marked ACTIVE, with its initial indexes. A recovered table's indexes are built later."""
    description = record.description
    if record.status == RESTORING and record.pending is not None:
        return msgspec.structs.replace(record, status="ACTIVE", description=record.pending, pending=None)
    if entries(description):
        description = with_entries(description, [{**e, "IndexStatus": "ACTIVE"} for e in entries(description)])
    return msgspec.structs.replace(record, status="ACTIVE", description=description)


def _has_changing_index(table: TableRecord) -> bool:
    changing = any(entry["IndexStatus"] != "ACTIVE" for entry in entries(table.description))
    return changing and not is_index_table(table.name) and table.status != "DELETING"


class IndexLifecycle:
    """Creates, backfills, updates and deletes global secondary indexes, one step per pass of the control loop."""

    def __init__(self, state: ControlState, shapes: ShapeRollout) -> None:
        self._state = state
        self._shapes = shapes

    def ready(self, record: TableRecord) -> bool:
        """Whether a table that is being made has all its indexes, and its groups know of them."""
        found = [self._table(record, entry) for entry in entries(record.description)]
        told = {index.id for index in record.shape.globals} if record.shape is not None else set()
        there = all(one is not None and one.status == "ACTIVE" and one.id in told for one in found)
        return there and self._shapes.installed(record)

    def tables_of(self, record: TableRecord) -> list[TableRecord]:
        """The index tables of a table."""
        found = (self._table(record, entry) for entry in entries(record.description))
        return [one for one in found if one is not None]

    def _table(self, record: TableRecord, entry: Entry) -> TableRecord | None:
        return self._state.acting().tables.get(index_table(record.name, entry["IndexName"]))

    async def step(self) -> None:
        """Take every index in transition one step further."""
        tables = self._state.acting().tables_where(_has_changing_index)
        changing = [
            (it, entry) for it in tables for entry in entries(it.description) if entry["IndexStatus"] != "ACTIVE"
        ]
        await in_turn(changing, lambda index: self._advance(*index))

    async def _advance(self, record: TableRecord, entry: Entry) -> None:
        status, table = entry["IndexStatus"], self._table(record, entry)
        if status == "UPDATING":
            await self._settle_update(record.name, entry)
        elif status == "DELETING":
            await self._take_down(record, entry, table)
        elif table is None:
            await self._found(record.name, entry)
        elif table.status == "ACTIVE" and entry.get("Backfilling") is False:
            await self._begin_backfill(record.name, entry, table.id)
        elif entry.get("Backfilling") and await self._filled(record, table.id):
            await self._complete(record.name, entry)

    async def _revise(
        self, table: str, entry: Entry, compute: Callable[[Catalog, TableRecord], dict[str, Any]]
    ) -> dict[str, Any]:
        """Compute a step from the table's current record, and commit it. The step was chosen for ``entry``, so the
        change is empty if a request has altered that entry since, or deleted the table."""

        def if_current(catalog: Catalog) -> dict[str, Any]:
            base = catalog.tables[table]
            return compute(catalog, base) if base.status != "DELETING" and entry in entries(base.description) else {}

        return await self._state.revise(if_current)

    # --- making ---

    async def _found(self, table: str, entry: Entry) -> None:
        """Create and place a global index's groups in the catalog. An index created with its table joins the table's
        partition schema in the same commit: there is nothing to backfill, and no write yet."""
        state, world = self._state, self._state.world
        if not state.settled():
            return
        name = index_table(table, entry["IndexName"])
        bits = f"{world.rng.getrandbits(128):032x}"
        index_id = "-".join((bits[:8], bits[8:12], bits[12:16], bits[16:20], bits[20:]))

        def change(catalog: Catalog, base: TableRecord) -> dict[str, Any]:
            units = entry["ProvisionedThroughput"]
            bounds = partition_bounds(create_table.tagged_partitions(base.tags) or create_table.partitions_of(units))
            groups = first_groups(state, name, index_id, bounds)
            description = _own_description(base, entry, name, index_id)
            index = TableRecord(name, index_id, "CREATING", description, tuple(g.group for g in groups))
            index = with_envelope(catalog, index, base.envelope)
            tables = (index,) if "Backfilling" in entry else (index, _told(base, entry, index_id, catalog))
            return {"tables": tables, "groups": groups}

        try:
            made = await self._revise(table, entry, change)
        except CannotPlace as error:
            world.event("cannot-place", table=name, why=str(error))
            return
        if made:
            world.event("index-creating", table=table, index=entry["IndexName"], partitions=len(made["groups"]))

    async def _begin_backfill(self, table: str, entry: Entry, index_id: str) -> None:
        def change(catalog: Catalog, base: TableRecord) -> dict[str, Any]:
            told = _told(base, entry, index_id, catalog, backfill=True)
            shown = change_entry(told.description, entry["IndexName"], lambda e: {**e, "Backfilling": True})
            return {"tables": (msgspec.structs.replace(told, description=shown, status="ACTIVE"),)}

        if await self._revise(table, entry, change):
            await self._state.push_map()
            self._state.world.event("index-backfilling", table=table, index=entry["IndexName"])

    async def _filled(self, record: TableRecord, index_id: str) -> bool:
        """Whether every partition of the table has finished backfilling the index."""
        if not self._shapes.installed(record):
            return False
        return all(await asyncio.gather(*(self._ask(group, index_id) for group in record.groups)))

    async def _ask(self, group: str, index_id: str) -> bool:
        leader = self._state.fleet.leader_of(group)
        if not leader:
            return False
        try:
            return bool(await self._state.rpc.call(leader, calls.BACKFILLED, (group, index_id), ASK_TIMEOUT_S))
        except RpcError:
            return False

    async def _complete(self, table: str, entry: Entry) -> None:
        def active(entry: Entry) -> Entry:
            return {k: v for k, v in entry.items() if k != "Backfilling"} | {"IndexStatus": "ACTIVE"}

        def change(catalog: Catalog, base: TableRecord) -> dict[str, Any]:
            shown = change_entry(base.description, entry["IndexName"], active)
            shape = base.shape
            if shape is not None:
                full = tuple(g._replace(backfill=False) if g.name == entry["IndexName"] else g for g in shape.globals)
                shape = shape._replace(version=next_version(catalog), globals=full)
            return {"tables": (msgspec.structs.replace(base, description=shown, shape=shape),)}

        if await self._revise(table, entry, change):
            await self._state.push_map()
            self._state.world.event("index-active", table=table, index=entry["IndexName"])

    # --- changing and unmaking ---

    async def _settle_update(self, table: str, entry: Entry) -> None:
        name = entry["IndexName"]

        def change(catalog: Catalog, base: TableRecord) -> dict[str, Any]:
            wanted = base.index_changes.get(name, {})
            shown = change_entry(base.description, name, lambda e: {**e, **wanted, "IndexStatus": "ACTIVE"})
            shown = change_entry(shown, name, lambda e: settled(e, base.tags, self._state.config.capacity))
            left = {key: value for key, value in base.index_changes.items() if key != name}
            base = msgspec.structs.replace(base, description=shown, index_changes=left)
            return {"tables": (*_rated(base, catalog),)}

        if await self._revise(table, entry, change):
            await self._state.push_map()

    async def _take_down(self, record: TableRecord, entry: Entry, table: TableRecord | None) -> None:
        name = entry["IndexName"]

        def untell(catalog: Catalog, base: TableRecord) -> dict[str, Any]:
            return {"tables": (_untold(base, name, catalog),)}

        def drop_entry(catalog: Catalog, base: TableRecord) -> dict[str, Any]:
            shown = change_entry(base.description, name, lambda e: None)
            return {"tables": (msgspec.structs.replace(base, description=shown, status="ACTIVE"),)}

        if record.shape is not None and any(index.name == name for index in record.shape.globals):
            await self._revise(record.name, entry, untell)
        elif not self._shapes.installed(record):
            return
        elif table is not None and table.status != "DELETING":
            await self._state.commit(table, tables=(msgspec.structs.replace(table, status="DELETING"),))
        elif table is None and await self._revise(record.name, entry, drop_entry):
            await self._state.push_map()
            self._state.world.event("index-deleted", table=record.name, index=name)


def _own_description(base: TableRecord, entry: Entry, name: str, index_id: str) -> dict[str, Any]:
    """Describe an index as a table, for routing and throttling: its first hash and range attributes, and its rates."""
    roles = {part["KeyType"]: part for part in reversed(entry["KeySchema"])}
    schema = [roles[role] for role in ("HASH", "RANGE") if role in roles]
    types = types_of(base.description)
    return {
        "TableName": name,
        "TableId": index_id,
        "AttributeDefinitions": [
            {"AttributeName": part["AttributeName"], "AttributeType": types[part["AttributeName"]]} for part in schema
        ],
        "KeySchema": schema,
        **{
            m: entry[m]
            for m in ("IndexArn", "ProvisionedThroughput", "WarmThroughput", "OnDemandThroughput")
            if m in entry
        },
    }


def _told(base: TableRecord, entry: Entry, index_id: str, catalog: Catalog, *, backfill: bool = False) -> TableRecord:
    """Return the table record with a global index added to its partition schema."""
    shape = base.shape or Shape(0, base.name, key_of(base.description["KeySchema"], types_of(base.description)))
    (index,) = [one for one in global_indexes(base.description) if one.name == entry["IndexName"]]
    index = index._replace(id=index_id, backfill=backfill, write_rate=_rate(entry, len(base.groups)))
    others = tuple(one for one in shape.globals if one.name != index.name)
    shape = shape._replace(version=next_version(catalog), globals=(*others, index))
    return msgspec.structs.replace(base, shape=shape)


def _untold(base: TableRecord, name: str, catalog: Catalog) -> TableRecord:
    assert base.shape is not None, "only an index in the shape is taken out of it"
    left: tuple[IndexShape, ...] = tuple(index for index in base.shape.globals if index.name != name)
    shape = base.shape._replace(version=next_version(catalog), globals=left)
    return msgspec.structs.replace(base, shape=shape)


def _rated(base: TableRecord, catalog: Catalog) -> list[TableRecord]:
    """Return the records of a table and its indexes, updated to the index throughput in the table's description."""
    found = []
    shape = base.shape
    for entry in entries(base.description):
        name = index_table(base.name, entry["IndexName"])
        own = catalog.tables.get(name)
        if own is not None:
            found.append(msgspec.structs.replace(own, description=_own_description(base, entry, name, own.id)))
        if shape is not None:
            rate = _rate(entry, len(base.groups))
            rated = tuple(g._replace(write_rate=rate) if g.name == entry["IndexName"] else g for g in shape.globals)
            shape = shape._replace(version=next_version(catalog), globals=rated)
    return [msgspec.structs.replace(base, shape=shape), *found]


def _rate(entry: Entry, partitions: int) -> float:
    """Units a second that one of the table's partitions may spend on an index; 0: as many as it takes."""
    units = entry["ProvisionedThroughput"]["WriteCapacityUnits"]
    return units / max(1, partitions) if units else 0.0
