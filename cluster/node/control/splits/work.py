"""Executes partition splits, from the plan to the removal of the parent's replicas.

========  ===============================================================================================
planned   the children are made and filled; then the parent's leader splits, or the plan is given up
decided   the table has the children in the parent's place; the parent's replicas pass requests on
retired   the parent is archived, and the children have their rows on disk: only the lineage is left
========  ===============================================================================================

The parent's log decides (:mod:`cluster.node.replicas.splits.service`), and the catalog follows it. So a successor of
this node asks again, and gets the same answer.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from contextlib import suppress
from typing import Any

import msgspec

from cluster.core.paxos.configuration import Configuration, Member
from cluster.core.splits.lineage import Split, SplitProgress
from cluster.node import calls
from cluster.node.control.catalog import Catalog, GroupRecord, Placed, SplitRecord, TableRecord
from cluster.node.control.concurrency import concurrently
from cluster.node.control.shape_rollout import next_version
from cluster.node.control.state import ControlState
from cluster.node.replicas.hand_over import NOT_READY
from cluster.node.rpc import Method, RpcError

ASK_TIMEOUT_S = 1.0
STALLED_S = 10.0
"""A plan that makes no progress for so long is given up."""

_progress = msgspec.msgpack.Decoder(SplitProgress)
_outcome: msgspec.msgpack.Decoder[Split | None] = msgspec.msgpack.Decoder(Split | None)
_archived = msgspec.msgpack.Decoder(bool)
_secured = msgspec.msgpack.Decoder(list[tuple[str, int]])


class SplitWork:
    """Advances all partition splits in progress, one step per pass of the control loop."""

    def __init__(self, state: ControlState) -> None:
        self._state = state
        self.copied: dict[Split, int] = {}
        """By plan: the rows that its slowest node has copied."""
        self.hindered: dict[Split, str] = {}
        """What a node had against each at the last step."""
        self._since: dict[Split, float] = {}
        """When each plan last made progress, and when each decision was first seen here."""
        self._secured: dict[Split, None] = {}
        self._at_rest = -1
        """The version of the catalog that had nothing to do."""

    async def step(self) -> None:
        catalog, now = self._state.acting(), self._state.world.now()
        if not catalog.splits or catalog.version == self._at_rest:
            return
        if _without_table(catalog):
            await self._state.revise(_without_table)
        busy = catalog.splitting()
        self._since = {record.split: self._since.get(record.split, now) for record in busy}
        self.copied = {plan: rows for plan, rows in self.copied.items() if plan in self._since}
        self.hindered = {plan: why for plan, why in self.hindered.items() if plan in self._since}
        self._secured = {split: None for split in self._secured if split in self._since}
        if not busy and not _without_table(catalog):
            self._at_rest = catalog.version
        await concurrently(busy, lambda one: self._retire(one) if one.split.slot else self._advance(one), len(busy))

    async def _ask_all(
        self, members: Iterable[Placed], method: Method[Split, Any], split: Split, decoder: msgspec.msgpack.Decoder[Any]
    ) -> list[Any]:
        """Send an RPC about a split to the live nodes of these members, and return the replies received."""

        async def ask(node: str) -> Any:
            try:
                return await self._state.rpc.start(node, method, split, ASK_TIMEOUT_S, decoder)
            except RpcError as error:
                self.hindered[split] = str(error.detail) if error.code == NOT_READY else f"{node}: {error.code}"

        self.hindered.pop(split, None)
        nodes = sorted({member.node for member in members if self._state.fleet.report(member.node) is not None})
        return [answer for answer in await asyncio.gather(*map(ask, nodes)) if answer is not None]

    # --- planned ---

    async def _advance(self, record: SplitRecord) -> None:
        plan, world, groups = record.split, self._state.world, self._state.acting().groups
        parent, *children = (groups[name] for name in (plan.parent.group, plan.left, plan.right))
        hopeless = "" if _side_by_side(parent, children) else "a replica is being replaced"
        if world.now() - self._since[plan] > STALLED_S:
            hopeless = self.hindered.get(plan) or f"it made no progress for {STALLED_S:g} s"
        if not hopeless:
            await asyncio.gather(*(self._make(child) for child in children))
        told: list[SplitProgress] = await self._ask_all(parent.members, calls.SPLIT_PREPARE, plan, _progress)
        outcome = next((one.decided for one in told if one.decided is not None), None)
        if outcome is None:
            everybody = len(told) == len(parent.members)
            if everybody and (rows := min(one.rows for one in told)) > self.copied.get(plan, -1):
                self.copied[plan], self._since[plan] = rows, world.now()
            leader = self._state.fleet.leader_of(parent.group)
            if not leader or not (hopeless or (everybody and all(one.ready for one in told))):
                return
            try:
                method = calls.SPLIT_GIVE_UP if hopeless else calls.SPLIT_NOW
                outcome = await self._state.rpc.start(leader, method, plan, ASK_TIMEOUT_S, _outcome)
            except RpcError:
                return  # asked again at the next step
        if outcome is not None and outcome.version == plan.version:
            await self._record(outcome)
        else:
            await self._state.commit(
                record, *children, drop_splits=(parent.group,), drop_groups=(plan.left, plan.right)
            )
            why = hopeless or "it was overtaken"
            world.event("split-given-up", table=record.table, group=parent.group, why=why)

    async def _make(self, child: GroupRecord) -> None:
        """Create a child's replicas, and have the first one lead: it is beside the parent's leader."""
        state = self._state
        initial = Configuration(tuple(Member(m.replica, m.node, m.az, m.rack) for m in child.members))
        if any(state.fleet.report(member.node) is None for member in child.members):
            return
        with suppress(RpcError):  # tried again until the plan has stalled
            for member in child.members:
                if state.fleet.replica(member.node, child.group) is None:
                    what = (child.group, child.table, child.start, child.end, member.replica, initial)
                    plan = (state.acting().version, member.disk, *what)
                    await state.rpc.call(member.node, calls.CREATE_REPLICA, plan, ASK_TIMEOUT_S)
            if not state.fleet.leader_of(child.group):
                await state.rpc.call(child.members[0].node, calls.CAMPAIGN, child.group, ASK_TIMEOUT_S)
                state.fleet.elected(child.group, child.members[0].node)

    async def _record(self, split: Split) -> None:
        def change(catalog: Catalog) -> dict[str, Any]:
            return decided(catalog, msgspec.structs.replace(catalog.splits[split.parent.group], split=split))

        (record,) = (await self._state.revise(change))["splits"]
        self._state.world.event(
            "partition-split", table=record.table, group=split.parent.group, start=split.parent.start.hex(),
            end=split.parent.end.hex(), key=split.key.hex(), left=split.left, right=split.right, why=record.why,
        )  # fmt: skip
        await self._state.push_map()

    # --- decided ---

    async def _retire(self, record: SplitRecord) -> None:
        split, catalog = record.split, self._state.acting()
        parent = catalog.groups[split.parent.group]
        if split not in self._secured and not await self._secure(catalog, split):
            return
        self._secured[split] = None
        if not self.is_kept(catalog, parent.group):
            await self._state.commit(record, parent, drop_groups=(parent.group,))  # repair clears its replicas away
            self._state.world.event("parent-retired", table=record.table, group=parent.group)

    async def _secure(self, catalog: Catalog, split: Split) -> bool:
        """Whether a split's children, the archive and the routers no longer need the parent partition."""
        children = [catalog.groups[name] for name in (split.left, split.right) if name in catalog.groups]
        heirs = [member for child in children for member in child.members]
        everybody = [*catalog.groups[split.parent.group].members, *heirs]
        archived = any(await self._ask_all(everybody, calls.SPLIT_DECIDED, split, _archived))
        if not archived or self._state.world.now() - self._since[split] < self._state.config.limits.parent_linger_s:
            return False
        secured = [one for answer in await self._ask_all(heirs, calls.SPLIT_SECURE, split, _secured) for one in answer]
        return all((child.group, member.replica) in secured for child in children for member in child.members)

    def is_kept(self, catalog: Catalog, parent: str) -> bool:
        """Whether a parent's log is the only copy of a stream's shard, as it is without an archive."""
        streams = catalog.streams.values() if self._state.config.archive is None else ()
        return any(shard.group == parent for stream in streams for shard in stream.shards)


def children_of(parent: GroupRecord, plan: Split, leader: str = "") -> tuple[GroupRecord, ...]:
    """Build a split's child groups on the parent's disks, each with its first member on the ``leader`` node."""
    beside = sorted(parent.members, key=lambda member: member.node != leader)
    members = tuple(Placed(n, m.node, m.az, m.rack, m.disk) for n, m in enumerate(beside, start=1))
    return tuple(GroupRecord(c.group, parent.table, c.start, c.end, members, len(members) + 1) for c in plan.children)


def caught_up(catalog: Catalog, split: Split) -> dict[str, Any]:
    """Return the change that updates an archived catalog with a later split found in the parent's archived log."""
    parent, known = catalog.groups[split.parent.group], catalog.splits.get(split.parent.group)
    record = SplitRecord(parent.table, catalog.tables[parent.table].id, split, known.why if known else "")
    if known is not None and known.split.version == split.version:
        return decided(catalog, record)
    given_up = (known.split.left, known.split.right) if known is not None else ()
    return decided(catalog, record) | {"groups": children_of(parent, split), "drop_groups": given_up}


def decided(catalog: Catalog, record: SplitRecord) -> dict[str, Any]:
    """Return the catalog change that replaces a split partition with its two children."""
    table, split = catalog.tables[record.table], record.split
    at = table.groups.index(split.parent.group)
    groups = (*table.groups[:at], split.left, split.right, *table.groups[at + 1 :])
    return {"tables": (_with_groups(table, groups, next_version(catalog)),), "splits": (record,)}


def _with_groups(table: TableRecord, groups: tuple[str, ...], version: int) -> TableRecord:
    """Return a table record with new groups, dividing its global indexes' write capacity among them."""
    shape, share = table.shape, len(table.groups) / len(groups)
    if shape is not None and any(index.write_rate for index in shape.globals):
        rated = tuple(index._replace(write_rate=index.write_rate * share) for index in shape.globals)
        shape = shape._replace(version=version, globals=rated)
    return msgspec.structs.replace(table, groups=groups, shape=shape)


def _side_by_side(parent: GroupRecord, children: list[GroupRecord]) -> bool:
    """Whether a split's child groups still have their planned members, on the same disks as the parent's."""
    disks = {member.candidate for member in parent.members}
    return parent.swap is None and all(
        child.next_replica == len(child.members) + 1 and {member.candidate for member in child.members} == disks
        for child in children
    )


def _without_table(catalog: Catalog) -> dict[str, Any]:
    """The change that drops the splits of tables that are gone, with the groups that only they know of."""
    there = {table.id for table in catalog.tables.values()}
    gone = [record.split for record in catalog.splits.values() if record.table_id not in there]
    names = dict.fromkeys(name for split in gone for name in (split.parent.group, split.left, split.right))
    groups = tuple(name for name in names if name in catalog.groups)
    return {"drop_splits": tuple(split.parent.group for split in gone), "drop_groups": groups} if gone else {}
