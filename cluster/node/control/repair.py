"""Replacing replicas whose disk is gone, whose node has been away too long, is drained, or has been slow for long.

A replica that lost its disk never votes again under its id: its successor joins under a new id as a learner, catches
up, and is swapped in by a joint configuration. Each step is recorded before it is taken, so that a successor of this
node goes on where it stopped. A successor is created once: if it is lost before it is in, it is given up, and the next
one has an id of its own.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Mapping
from contextlib import suppress

import msgspec

from cluster.core.control import moves
from cluster.core.control.moves import FleetView, GroupView, Loss, MemberState, Move
from cluster.core.paxos import causes
from cluster.core.paxos.configuration import Member
from cluster.core.placement import Candidate, crowded, share, weighted
from cluster.core.slowness import GroupState
from cluster.core.splits.lineage import is_child
from cluster.node import calls
from cluster.node.control.catalog import (
    FILLING,
    IN_TRANSITION,
    SYSTEM_GROUP,
    Catalog,
    Conflict,
    GroupRecord,
    Placed,
    Swap,
)
from cluster.node.control.concurrency import concurrently
from cluster.node.control.state import ControlState
from cluster.node.reports import Report
from cluster.node.rpc import RpcError

GIVEN_UP_AFTER_S = 5.0
CHANGE_TIMEOUT_S = 5.0
CREATE_TIMEOUT_S = 2.0


class Repair:
    """Replaces lost, drained, slow or misplaced replicas of all groups, one step per pass of the control loop."""

    def __init__(self, state: ControlState) -> None:
        self._state = state
        self._replace_after_s = state.config.limits.replace_after_s
        self._missing: dict[tuple[str, int], float] = {}  # since when a node reports without a replica it should hold
        self.replaced_at: dict[str, float] = {}
        """By zone: when a replica last came in there."""
        self._asked: dict[tuple[str, int], asyncio.Task[bool]] = {}
        """Calls to leaders, by group and new replica. They last as long as a copy, so the loop does not await them."""
        self._nothing_to_do: object = None
        """As of what there was nothing to do, and nothing that time alone would bring."""

    async def step(self) -> None:
        catalog = self._state.acting()
        as_of = self._state.as_of(placement=True)
        if as_of == self._nothing_to_do:
            return
        self._missing = {key: since for key, since in self._missing.items() if _is_known(catalog, *key)}
        swaps = {(name, it.swap.add.replica) for name, it in catalog.groups.items() if it.swap is not None}
        self._asked = {key: call for key, call in self._asked.items() if key in swaps}
        busy = [(group, group.swap) for _, group in sorted(catalog.groups.items()) if group.swap is not None]
        await concurrently(busy, lambda it: self._advance(*it))
        idle = [self._view(group) for _, group in sorted(catalog.groups.items()) if group.swap is None]
        await concurrently(moves.plan(idle, self._fleet_view()), self._carry_out)
        if not any(group.swap for group in catalog.groups.values()) and not await self._leave_slow():
            await self._end_filling()
        littered = [report for report in self._state.fleet.alive() if self._unknown(report)]
        await concurrently(littered, self._clear_away)
        if not busy and not littered and self._is_whole(catalog):
            self._nothing_to_do = as_of

    def _view(self, group: GroupRecord) -> GroupView:
        members, losses = [member.candidate for member in group.members], self._losses(group)
        if not losses:
            healthy = group.group != SYSTEM_GROUP and self._all_well(group)
            return GroupView(group.group, members, (), healthy, self.can_move(group))
        role = "autoadmin" if group.group == SYSTEM_GROUP else "storage"
        # A group that lacks a member takes a drained node rather than none.
        refuges = [self._state.candidates(role, drained=drained) for drained in (False, True)]
        return GroupView(group.group, members, losses, refuges=refuges)

    def _fleet_view(self) -> FleetView:
        catalog, fleet, candidates = self._state.acting(), self._state.fleet, self._state.candidates()
        load, under_way = Counter(catalog.load()), 0
        for group in catalog.groups.values():
            if swap := group.swap:
                load.subtract(member.node for member in group.members if member.replica == swap.remove)
                # One without a leader or a target may wait for long, and must not keep the others from being repaired.
                led = fleet.leading(group.group) or not self._losses(group)  # reports lag behind elections
                under_way += bool(led and fleet.report(swap.add.node))
        filling = [it for it in candidates if it.node in catalog.drains and catalog.drains[it.node].back]
        return FleetView(candidates, load, self._state.config.capacity.weights, catalog.drained, filling, under_way)

    async def _carry_out(self, move: Move) -> None:
        group = self._state.acting().groups[move.group]
        if move.why == moves.BALANCE:
            added = any(peer.added and peer.name == move.target.node for peer in self._state.config.peers)
            why = "a node was added" if added else "a node is drained no more"
            await self.move(group, move.source, move.target, why)
        else:
            await self._begin(group, move.source, move.target, move.why)

    def _is_whole(self, catalog: Catalog) -> bool:
        """Whether every replica is where it should be, as far as is known, and no node is waited for."""
        there = all(self._state.fleet.report(node) is not None for node in catalog.load())
        return there and not (self._missing or catalog.drains or any(it.swap for it in catalog.groups.values()))

    def _unknown(self, report: Report) -> list[tuple[str, int]]:
        """A node's replicas that the catalog does not know: left behind by a replacement, or by a deleted table."""
        catalog, held = self._state.acting(), ((it.group, it.replica) for it in report.replicas)
        return [key for key in held if key[0] != SYSTEM_GROUP and not _is_known(catalog, *key)]

    async def _clear_away(self, report: Report) -> None:
        version = self._state.acting().version
        for group, replica in self._unknown(report):
            try:
                await self._state.rpc.call(
                    report.node, calls.DESTROY_REPLICA, (version, group, replica), CREATE_TIMEOUT_S
                )
            except RpcError as error:  # whatever stays is reported again
                if error.code == "timeout":
                    return

    def _losses(self, group: GroupRecord) -> list[Loss]:
        return moves.losses([self._state_of(group, member) for member in group.members], self._replace_after_s)

    def _state_of(self, group: GroupRecord, member: Placed) -> MemberState:
        fleet = self._state.fleet
        if (report := fleet.report(member.node)) is not None:
            return MemberState(member.candidate, report.disk, is_missing=self._given_up(group, member))
        silent_s = fleet.silent_s(member.node)
        if silent_s > self._replace_after_s:
            self._state.world.probe("node-silent-too-long")
        return MemberState(member.candidate, None, silent_s)

    def _given_up(self, group: GroupRecord, member: Placed) -> bool:
        """Whether a node that is well has gone on for a while without a replica that it should hold. A single report
        may be older than the replica, and those of a new table or of a planned split may not be made yet."""
        catalog = self._state.acting()
        table = catalog.tables.get(group.table)
        leaf = is_child(group.group) and group.group not in catalog.splits
        if table and (table.status not in ("ACTIVE", FILLING) or (leaf and group.group not in table.groups)):
            self._missing.pop((group.group, member.replica), None)
            return False
        return self._stays_away(group, member)

    def _stays_away(self, group: GroupRecord, placed: Placed) -> bool:
        key = (group.group, placed.replica)
        if self._is_there(group, placed):
            self._missing.pop(key, None)
            return False
        now = self._state.world.now()
        return now - self._missing.setdefault(key, now) > GIVEN_UP_AFTER_S

    def refuge(self, group: GroupRecord, member: Placed) -> Candidate | None:
        """Choose a new node for a replica on a drained or slow node; None if there is no room, so that it stays."""
        if group.group == SYSTEM_GROUP:
            return None
        members = [it.candidate for it in group.members]
        return moves.destination(members, member.candidate, self._state.candidates(), self._load())

    def _is_there(self, group: GroupRecord, placed: Placed) -> bool:
        """Whether a replica's node reports it."""
        report = self._state.fleet.replica(placed.node, group.group)
        return report is not None and report.replica == placed.replica

    async def _leave_slow(self) -> bool:
        """Move one replica away from a disk or a link that has been slow for long."""
        catalog = self._state.acting()
        if not self._state.slowness.lasting(self._state.world.now()):
            return False
        groups = [self._seen(group) for group in catalog.groups.values() if group.group != SYSTEM_GROUP]
        for name, node, slow in self._state.slowness.replacements(groups, self._state.world.now()):
            group = catalog.groups[name]
            member = next(m for m in group.members if m.node == node)
            refuge = self.refuge(group, member)
            if refuge is not None:
                await self._begin(group, node, refuge, str(slow))
                return True
        return False

    def _seen(self, group: GroupRecord) -> GroupState:
        """A group as its leader reports it."""
        claim = self._state.fleet.leading(group.group)
        members = tuple(member.node for member in group.members)
        if claim is None:
            return GroupState(group.group, members, "", whole=False)
        report, replica = claim
        all_vote = sorted(replica.voters) == sorted(member.replica for member in group.members)
        whole = all_vote and not replica.joint and not replica.learners and self._all_well(group)
        return GroupState(group.group, members, report.node, whole)

    async def _end_filling(self) -> None:
        """Drop the records of added and undrained nodes that have their share of replicas."""
        catalog, weights = self._state.acting(), self._state.config.capacity.weights
        there = {candidate.node: candidate for candidate in self._state.candidates()}

        def lacks(target: Candidate) -> bool:
            groups = (catalog.groups.get(name) for table in catalog.tables.values() for name in table.groups)
            return any(share(catalog.load(), [m.candidate for m in it.members], target, weights) for it in groups if it)

        for node, drain in sorted(catalog.drains.items()):
            if drain.back and not (lacks(there[node]) if node in there else node.startswith("storage")):
                with suppress(Conflict):  # it was drained again
                    await self._state.commit(drain, drop_drains=(node,))

    def can_move(self, group: GroupRecord) -> bool:
        """Whether a replica of a group may move for no better reason than balance."""
        catalog = self._state.acting()
        table = catalog.tables.get(group.table)
        serves = table is not None and table.status not in IN_TRANSITION and group.group in table.groups
        return serves and group.swap is None and group.group not in catalog.splits and self._all_well(group)

    async def move(self, group: GroupRecord, source: str, target: Candidate, why: str) -> None:
        """Begin to move a group's replica from one node to another. A leader hands over first: one that is voted
        out leaves the fate of its last writes open."""
        if self._state.fleet.leader_of(group.group) == source:
            with suppress(RpcError):
                plan = {"group": group.group, "why": causes.SPREAD}
                await self._state.rpc.call(source, calls.TRANSFER, plan, CHANGE_TIMEOUT_S)
            if not self.can_move(group):
                return
        await self._begin(group, source, target, why)

    def _load(self) -> Mapping[str, float]:
        return weighted(self._state.acting().load(), self._state.config.capacity.weights)

    def _all_well(self, group: GroupRecord) -> bool:
        return all(self._state.fleet.report(member.node) is not None for member in group.members)

    async def _begin(self, group: GroupRecord, source: str, chosen: Candidate, why: str) -> None:
        """Record the replacement of the replica on ``source``, then take its first step."""
        lost = next(member for member in group.members if member.node == source)
        add = Placed(group.next_replica, chosen.node, chosen.az, chosen.rack, chosen.disk)
        swap = Swap(add, lost.replica)
        record = msgspec.structs.replace(group, swap=swap, next_replica=group.next_replica + 1)
        await self._state.commit(group, groups=(record,))
        self._state.world.event("replacement-began", group=group.group, lost=lost.node, replica=lost.replica,
                                successor=add.node, successor_replica=add.replica, why=why)  # fmt: skip
        await self._advance(self._state.acting().groups[group.group], swap)

    async def _advance(self, group: GroupRecord, swap: Swap) -> None:
        fleet, key = self._state.fleet, (group.group, swap.add.replica)
        if key in self._asked and not self._asked[key].done():
            return
        if key in self._asked and self._asked.pop(key).result():
            await self._complete(group, swap)
            return
        report = fleet.report(swap.add.node)
        if report is None or report.disk != swap.add.disk:
            if report is not None or fleet.silent_s(swap.add.node) > self._replace_after_s:
                await self._abandon(group, swap)  # the successor is gone too: choose another, under another id
            return
        if self._holds_up_repair(group, swap):
            await self._abandon(group, swap)
            return
        if swap.created and self._stays_away(group, swap.add):
            await self._abandon(group, swap)  # its node is well without it: its votes are lost, as with a disk
            return
        claim = fleet.leading(group.group)
        # Two members in one zone elect a leader, but that serves only once a second zone has its log.
        stalled = [it.node for it in crowded([m.candidate for m in group.members]) if fleet.report(it.node)]
        if claim is None and not stalled:
            return
        try:
            if not swap.created:
                if not self._is_there(group, swap.add):
                    await self._create(group, swap.add)
                # Before the group hears of it: whoever acts next must not make it anew once it can have promised.
                created = msgspec.structs.replace(group, swap=msgspec.structs.replace(swap, created=True))
                await self._state.commit(group, groups=(created,))
        except RpcError as error:
            if error.code == "lost-votes":
                await self._abandon(group, swap)  # made by a call whose answer did not come, and lost since
            return  # it goes on by itself, or is asked again at the next step
        plan = (group.group, Member(swap.add.replica, swap.add.node, swap.add.az, swap.add.rack), swap.remove)
        if claim is not None:
            self._asked[key] = self._state.world.spawn(self._ask(claim[0].node, plan), "swap")
            return
        for node in stalled:
            self._state.rpc.notify(node, calls.SWAP, plan)

    def _holds_up_repair(self, group: GroupRecord, swap: Swap) -> bool:
        """Whether a lost member could be replaced, but for the move of one that is well. That may take long, or not
        end at all while log replicas stand in."""
        leaving = next(member.node for member in group.members if member.replica == swap.remove)
        losses = self._losses(group)
        if not losses or any(loss.member.node == leaving for loss in losses):
            return False
        return bool(moves.plan([self._view(group)], self._fleet_view()._replace(under_way=0)))

    async def _ask(self, leader: str, plan: tuple[str, Member, int]) -> bool:
        """Whether the new replica is in."""
        try:
            await self._state.rpc.call(leader, calls.SWAP, plan, CHANGE_TIMEOUT_S)
        except RpcError:
            return False
        self._state.kick()
        return True

    async def _complete(self, group: GroupRecord, swap: Swap) -> None:
        members = (*(m for m in group.members if m.replica != swap.remove), swap.add)
        done = msgspec.structs.replace(group, members=members, swap=None)
        await self._state.commit(group, groups=(done,))
        self.replaced_at[swap.add.az] = self._state.world.now()
        self._state.world.event("replacement-done", group=group.group, node=swap.add.node, replica=swap.add.replica)
        await self._state.push_map()

    async def _create(self, group: GroupRecord, placed: Placed) -> None:
        version = self._state.acting().version
        plan = (version, placed.disk, group.group, group.table, group.start, group.end, placed.replica, None)
        await self._state.rpc.call(placed.node, calls.CREATE_REPLICA, plan, CREATE_TIMEOUT_S)

    async def _abandon(self, group: GroupRecord, swap: Swap) -> None:
        """Abandon a replacement replica. If the group has already made it a voter, record it as a member, so that it is
        replaced like any lost replica."""
        claim = self._state.fleet.leading(group.group)
        if claim is None:
            return
        try:
            plan = (group.group, swap.add.replica)
            out = await self._state.rpc.call(claim[0].node, calls.DROP_LEARNER, plan, CHANGE_TIMEOUT_S)
        except RpcError:
            return  # it is asked again at the next step
        members = group.members
        if not out:
            members = (*(m for m in members if m.replica != swap.remove), swap.add)
        await self._state.commit(group, groups=(msgspec.structs.replace(group, members=members, swap=None),))
        self._state.world.event("replacement-given-up", group=group.group, node=swap.add.node,
                                replica=swap.add.replica, voter=not out)  # fmt: skip
        if not out:
            await self._state.push_map()


def _is_known(catalog: Catalog, name: str, replica: int) -> bool:
    group = catalog.groups.get(name)
    placed = [*group.members, *([group.swap.add] if group.swap else [])] if group is not None else []
    return any(member.replica == replica for member in placed)
