"""Disaster recovery: rebuilds the control plane from the archive, and the region with it.

``blackstart cluster recover`` starts new disks under the next *generation*. A control plane of a later generation than
the first founds its group as ever and then waits: without a catalog it would take everything on the storage nodes for
left over, and clear it away. The catalog comes as one commit (``recover``), made of the archived one. Its version is
far above any that earlier control planes can have given out, since the last ones may not be archived: nodes that live
on take no map that is older than theirs.

Where storage still lives, its groups are taken as they are. Where it is lost, every table is RESTORING: it has groups
under new names on new disks, and their leaders fill them from the archive (:mod:`cluster.node.storage.restore`). Global
indexes are not restored but made anew from their tables, as the two were archived up to different moments. Last comes
the ledger of transactions: who finds one there may act on its items.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from typing import Any, NamedTuple

import msgspec

from cluster.core import archive
from cluster.core.partition.memtable import Write
from cluster.core.paxos.configuration import LOG_REPLICAS_FROM
from cluster.core.placement import Candidate, CannotPlace, place_all
from cluster.core.remains import RestoreSource
from cluster.core.routing import RESTORING
from cluster.core.transactions import LEDGER
from cluster.node import calls
from cluster.node.control.backups.supervisor import after_recovery
from cluster.node.control.catalog import (
    FORMAT_KEY,
    GENERATION_KEY,
    SYSTEM_GROUP,
    VERSION_KEY,
    Catalog,
    GroupRecord,
    Placed,
    SplitRecord,
    TableRecord,
)
from cluster.node.control.index_lifecycle import entries, with_entries
from cluster.node.control.state import ControlState
from cluster.node.reports import Report
from cluster.node.rpc import RpcError

VERSIONS_SKIPPED = 1 << 20
"""For each generation: more changes than one can have made since the last that was archived."""

REPLICAS_SKIPPED = 1 << 10
"""The same for the ids of a group's replicas."""

ASK_TIMEOUT_S = 2.0


class Restored(NamedTuple):
    """A replication group's restore progress, as reported by its leader."""

    position: int = 0
    done: bool = False
    problem: str = ""


class Restoration:
    """The control plane's side of disaster recovery: seeds the catalog and has groups restored from the archive."""

    def __init__(self, state: ControlState) -> None:
        self._state = state
        self.awaits = False
        """Whether this node would act, if only it had a catalog."""
        self._groups: dict[str, Restored] = {}

    def is_due(self, catalog: Catalog) -> bool:
        """Whether this control plane must not act yet: it has no catalog of its generation."""
        return catalog.generation < self._state.config.generation

    # --- the catalog ---

    async def seed(self, rows: list[tuple[bytes, bytes]], sources: dict[str, RestoreSource] | None) -> None:
        """Initialize the catalog from an archived one. ``sources`` gives each group's restore source, or is None if
        storage survived. Raises :class:`RpcError` if nothing has changed."""
        state = self._state
        replica = state.host.replicas.get(SYSTEM_GROUP)
        if replica is None or not replica.serving:
            raise RpcError("not-leader", replica.group.leader_node if replica is not None else "")
        if not self.is_due(Catalog(await replica.rows_all())):
            raise RpcError("has-catalog", "this control plane has a catalog already")
        await state.until_settled()
        old = Catalog(rows)
        made = self._as_it_is(old) if sources is None else self._anew(old, sources)
        made += old.writes(**after_recovery(old, storage_lost=sources is not None))[1:]
        code = await replica.write(made)
        if code:
            raise RpcError("deposed", code)
        state.world.event("recovery-began", generation=state.config.generation, restoring=sources is not None)
        state.kick()

    def _since(self, old: Catalog) -> int:
        """Count the generations since the archived catalog. Those in between failed, or were lost unarchived."""
        return self._state.config.generation - old.generation

    def _version(self, old: Catalog) -> int:
        return old.version + self._since(old) * VERSIONS_SKIPPED

    def _first_rows(self, old: Catalog) -> list[Write]:
        generation = self._state.config.generation
        first = {VERSION_KEY: self._version(old), FORMAT_KEY: old.format, GENERATION_KEY: generation}
        streams = old.writes(streams=tuple(old.streams.values()))[1:]
        return [*((key, str(number).encode()) for key, number in first.items()), *old.access.rows(), *streams]

    def _as_it_is(self, old: Catalog) -> list[Write]:
        """Adapt an archived catalog to surviving storage nodes, taking each group's membership from its leader."""
        strangers = sorted(
            {r.group for report in self._storage() for r in report.replicas if r.group not in old.groups and r.leading}
        )
        if strangers:
            raise RpcError("unknown-groups", strangers)
        skipped = self._since(old) * REPLICAS_SKIPPED
        held = self._state.fleet.by_group()
        retired = [parent for parent, record in old.splits.items() if record.split.slot and parent not in held]
        groups = [
            self._as_led(group, skipped) for name, group in old.groups.items() if name not in (SYSTEM_GROUP, *retired)
        ]
        version = self._version(old)
        tables = [
            msgspec.structs.replace(table, shape=table.shape._replace(version=version)) if table.shape else table
            for table in old.tables.values()  # their groups may know a later shape than was archived
        ]
        return self._first_rows(old) + _rows(tables, groups, list(old.splits.values())) + old.drain_rows()

    def _as_led(self, group: GroupRecord, skipped: int) -> GroupRecord:
        claim = self._state.fleet.leading(group.group)
        next_replica = group.next_replica + skipped
        if claim is None:
            return msgspec.structs.replace(group, next_replica=next_replica)
        held = {r.replica: report for report in self._storage() for r in report.replicas if r.group == group.group}
        known = {member.replica: member for member in group.members}
        members = []
        for voter in claim[1].voters:
            if voter in held:
                report = held[voter]
                members.append(Placed(voter, report.node, report.az, report.rack, report.disk))
            elif voter in known:
                members.append(known[voter])
        stood_in = any(voter >= LOG_REPLICAS_FROM for voter in claim[1].voters)
        if stood_in or len(members) < len(group.members):
            members = list(group.members)  # it is in the middle of a change, which repair goes on with
        return msgspec.structs.replace(group, members=tuple(members), next_replica=next_replica, swap=None)

    def _storage(self) -> list[Report]:
        return [report for report in self._state.fleet.alive() if report.role == "storage"]

    def _anew(self, old: Catalog, sources: dict[str, RestoreSource]) -> list[Write]:
        """Adapt an archived catalog to the loss of all storage, placing every group to be restored on new disks."""
        version = self._version(old)
        tables = [table for table in old.tables.values() if old.is_restored(table)]
        count = sum(len(table.groups) for table in tables)
        try:
            places = place_all(self._state.candidates(), {}, count)
        except CannotPlace as error:
            raise RpcError("cannot-place", str(error)) from error
        records, groups = [], []
        for table in sorted(tables, key=lambda one: one.name):
            made = [self._group_anew(old.groups[name], places.pop(0), sources[name]) for name in table.groups]
            groups += made
            records.append(_table_anew(table, tuple(group.group for group in made), version))
        lineage = [record for record in old.splits.values() if record.split.slot]
        return self._first_rows(old) + _rows(records, groups, lineage) + old.drain_rows()

    def _group_anew(self, old: GroupRecord, chosen: Sequence[Candidate], source: RestoreSource) -> GroupRecord:
        name = archive.of_generation(old.group, self._state.config.generation)
        members = tuple(Placed(n, c.node, c.az, c.rack, c.disk) for n, c in enumerate(chosen, start=1))
        return GroupRecord(name, old.table, old.start, old.end, members, len(members) + 1, source=source)

    # --- the rows ---

    async def restored(self, record: TableRecord, groups: Sequence[GroupRecord]) -> bool:
        """Have the leaders of a RESTORING table fill its groups; whether all have, and the table may serve."""
        asked = await asyncio.gather(*(self._ask(group) for group in groups))
        for group, answer in zip(groups, asked, strict=True):
            self._tell(group, answer)
        if not all(answer.done for answer in asked):
            return False
        others = [table for table in self._state.acting().tables.values() if table.name != LEDGER]
        return record.name != LEDGER or not any(table.status == RESTORING for table in others)

    async def _ask(self, group: GroupRecord) -> Restored:
        known = self._groups.get(group.group, Restored())
        leader = self._state.fleet.leader_of(group.group)
        if known.done or not leader:
            return known
        if group.source is None:
            return Restored(problem="the catalog does not say from what it is to be restored")
        try:
            answer = await self._state.rpc.call(leader, calls.RESTORE, (group.group, group.source), ASK_TIMEOUT_S)
        except RpcError:
            return known  # asked again at the next step
        return Restored(*answer)

    def _tell(self, group: GroupRecord, answer: Restored) -> None:
        before = self._groups.get(group.group, Restored())
        self._groups[group.group] = answer
        if answer.problem and answer.problem != before.problem:
            self._state.world.event("restore-stopped", group=group.group, table=group.table, why=answer.problem)

    def status(self) -> dict[str, Any]:
        """Return the progress of each group that is being restored, or was restored while this node was leader."""
        if self._state.catalog is None:
            return {"awaited": True, "tables": {}, "groups": []}
        catalog, shown = self._state.catalog, []
        for group in sorted(catalog.groups.values(), key=lambda one: (one.table, one.group)):
            table = catalog.tables.get(group.table)
            if group.source is not None and table is not None:
                known = self._groups.get(group.group, Restored())
                upto, done = group.source.length, known.done or table.status != RESTORING
                leader = self._state.fleet.leading(group.group)
                # Each election adds one entry and at least one round, so elections do not count as progress.
                written = max(0, leader[1].applied - leader[1].round) if leader else 0
                shown.append({"table": group.table, "group": group.group, "upto": upto, "done": done,
                              "written": written,
                              "position": upto if done else known.position, "problem": known.problem})  # fmt: skip
        tables = {table.name: table.status for table in catalog.tables.values()}
        return {"awaited": False, "tables": tables, "groups": shown}


def _table_anew(old: TableRecord, groups: tuple[str, ...], version: int) -> TableRecord:
    """A table as it is while it is restored. Its global indexes return afterwards, empty at first: as those that are
    added to a table that exists."""
    wanted = old.pending or old.description
    again = [
        {**entry, **old.index_changes.get(entry["IndexName"], {}), "IndexStatus": "CREATING", "Backfilling": False}
        for entry in entries(old.description)
        if entry["IndexStatus"] != "DELETING"
    ]
    shape = old.shape._replace(version=version, globals=()) if old.shape is not None else None
    return msgspec.structs.replace(
        old,
        status=RESTORING,
        groups=groups,
        description=with_entries(wanted, []),
        pending=with_entries(wanted, again) if again else None,
        shape=shape,
        index_changes={},
    )


def _rows(tables: Sequence[TableRecord], groups: Sequence[GroupRecord], splits: Sequence[SplitRecord]) -> list[Write]:
    """The rows of these records, as a catalog writes them."""
    return Catalog([]).writes(tables=tuple(tables), groups=tuple(groups), splits=tuple(splits))[1:]
