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

from cluster.core.paxos import causes
from cluster.core.placement import Candidate, crowded, replacement, share, spread, weighted
from cluster.core.slowness import GroupState
from cluster.core.splits.lineage import is_child
from cluster.node.control.catalog import FILLING, IN_TRANSITION, SYSTEM_GROUP, Catalog, GroupRecord, Placed, Swap
from cluster.node.control.state import ControlState
from cluster.node.rpc import RpcError

GIVEN_UP_AFTER_S = 5.0
CHANGE_TIMEOUT_S = 5.0
CREATE_TIMEOUT_S = 2.0
SWAPS_PER_STEP_MAX = 4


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
        self._missing = {key: since for key, since in self._missing.items() if key[0] in catalog.groups}
        swaps = {(name, it.swap.add.replica) for name, it in catalog.groups.items() if it.swap is not None}
        self._asked = {key: call for key, call in self._asked.items() if key in swaps}
        moved = 0
        for name in sorted(catalog.groups):
            group = catalog.groups.get(name)
            if group is None or moved >= SWAPS_PER_STEP_MAX:
                continue
            if group.swap is not None:
                # Groups without a leader may wait for ever, and must not keep the others from being repaired.
                moved += self._state.fleet.leading(name) is not None
                await self._advance(group, group.swap)
            else:
                lost, why = self._lost(group)
                if lost is not None:
                    moved += await self._begin(group, lost, self._successor(group, lost), why)
                else:
                    moved += await self._spread(group) or await self._leave(group)
        if not moved and not await self._leave_slow():
            await self._come_back()
        cleared = await self._clear_away()
        if not moved and not cleared and self._is_whole(catalog):
            self._nothing_to_do = as_of

    def _is_whole(self, catalog: Catalog) -> bool:
        """Whether every replica is where it should be, as far as is known, and no node is waited for."""
        there = all(self._state.fleet.report(node) is not None for node in catalog.load())
        return there and not (self._missing or catalog.drains or any(it.swap for it in catalog.groups.values()))

    async def _clear_away(self) -> bool:
        """Destroy replicas that the catalog does not know: left behind by a replacement, or by a table deleted
        meanwhile. Whether there were any. A node that does not answer is asked for one of them: it may just have died,
        and everything else waits."""
        catalog, found = self._state.acting(), False
        for report in self._state.fleet.alive():
            for replica in report.replicas:
                group = catalog.groups.get(replica.group)
                known = {m.replica for m in group.members} if group is not None else set()
                if group is not None and group.swap is not None:
                    known.add(group.swap.add.replica)
                if replica.replica in known or replica.group == SYSTEM_GROUP:
                    continue
                plan, found = (catalog.version, replica.group, replica.replica), True
                try:
                    await self._state.rpc.call(report.node, "destroy-replica", plan, CREATE_TIMEOUT_S)
                except RpcError as error:
                    if error.code == "timeout":
                        break
                    # Whatever was refused is reported again.
        return found

    def _lost(self, group: GroupRecord) -> tuple[Placed | None, str]:
        """Return a group member whose disk, node or replica is gone, and the reason. A quarantined replica is returned
        without its disk, so that its replacement may use that same disk under a new id."""
        fleet = self._state.fleet
        for member in group.members:
            report = fleet.report(member.node)
            if report is not None and report.disk != member.disk:
                return member, "its disk is another one"
            if report is None and fleet.silent_s(member.node) > self._replace_after_s:
                self._state.world.probe("node-silent-too-long")
                return member, f"its node has been silent for {self._replace_after_s:g} s"
            if report is not None and self._given_up(group, member):
                return msgspec.structs.replace(member, disk=""), "its node has lost it"
        return None, ""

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

    def _successor(self, group: GroupRecord, lost: Placed) -> Candidate | None:
        role = "autoadmin" if group.group == SYSTEM_GROUP else "storage"
        keep = [m.candidate for m in group.members if m.replica != lost.replica]
        load = self._load()
        found = replacement(self._state.candidates(role), load, keep, lost.candidate)
        # A group that lacks a member takes a drained node rather than none.
        return found or replacement(self._state.candidates(role, drained=True), load, keep, lost.candidate)

    def refuge(self, group: GroupRecord, member: Placed) -> Candidate | None:
        """Choose a new node for a replica on a drained or slow node; None if there is no room, so that it stays."""
        if group.group == SYSTEM_GROUP:
            return None
        keep = [m.candidate for m in group.members if m is not member]
        return replacement(self._state.candidates(), self._load(), keep, member.candidate)

    def _is_there(self, group: GroupRecord, placed: Placed) -> bool:
        """Whether a replica's node reports it."""
        report = self._state.fleet.replica(placed.node, group.group)
        return report is not None and report.replica == placed.replica

    async def _spread(self, group: GroupRecord) -> bool:
        """Move a replica out of a zone that holds two, once every member is well: one swap at a time."""
        members = [m.candidate for m in group.members]
        if group.group == SYSTEM_GROUP or not crowded(members) or not self._all_well(group):
            return False
        move = spread(self._state.candidates(), self._load(), members)
        if move is None:
            return False
        leaving = next(m for m in group.members if m.candidate == move[0])
        return await self._begin(group, leaving, move[1], "its zone held two")

    async def _leave(self, group: GroupRecord) -> bool:
        """Move a replica away from a drained node, once every member is well."""
        drained = self._state.acting().drained
        for member in group.members:
            refuge = self.refuge(group, member) if member.node in drained else None
            if refuge is not None and self._all_well(group):
                return await self._begin(group, member, refuge, "its node is drained")
        return False

    async def _leave_slow(self) -> bool:
        """Move one replica away from a disk or a link that has been slow for long, while no other is being replaced."""
        catalog = self._state.acting()
        if not self._state.slowness.lasting(self._state.world.now()):
            return False
        if any(group.swap is not None for group in catalog.groups.values()):
            return False
        groups = [self._seen(group) for group in catalog.groups.values() if group.group != SYSTEM_GROUP]
        for name, node, slow in self._state.slowness.replacements(groups, self._state.world.now()):
            group = catalog.groups[name]
            member = next(m for m in group.members if m.node == node)
            refuge = self.refuge(group, member)
            if refuge is not None:
                return await self._begin(group, member, refuge, str(slow))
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

    async def _come_back(self) -> None:
        """Nodes that were added, or are drained no more, get their share of replicas. A move is mostly round trips, so
        a few go side by side, each of another group; the next ones begin when no replica is on its way."""
        catalog = self._state.acting()
        back = sorted(drain.node for drain in catalog.drains.values() if drain.back)
        if not back or any(group.swap is not None for group in catalog.groups.values()):
            return
        there = {candidate.node: candidate for candidate in self._state.candidates()}
        moves: dict[str, tuple[str, Candidate]] = {}
        for node in back:
            waits = self._plan_share(there[node], moves) if node in there else node.startswith("storage")
            if not waits:
                await self._state.commit(drop_drains=(node,))
        made = (self._give(catalog.groups[name], source, target) for name, (source, target) in moves.items())
        # Each is waited for, whatever becomes of the others: none may outlive this step.
        for failure in await asyncio.gather(*made, return_exceptions=True):
            if failure is not None:
                raise failure

    def _plan_share(self, target: Candidate, moves: dict[str, tuple[str, Candidate]]) -> bool:
        """Plan replica moves to ``target``, as group: (source, target). Return whether it is below its fair share."""
        catalog, weights = self._state.acting(), self._state.config.capacity.weights
        load = Counter(catalog.load())
        load.subtract(source for source, _ in moves.values())
        lacks = False
        for name in sorted(
            name for table in catalog.tables.values() for name in table.groups if name in catalog.groups
        ):
            group = catalog.groups[name]
            leaving = share(load, [m.candidate for m in group.members], target, weights)
            if leaving is None:
                continue
            lacks = True
            if len(moves) >= SWAPS_PER_STEP_MAX:
                break
            if name not in moves and self.can_move(group):
                moves[name] = leaving.node, target
                load.update({leaving.node: -1, target.node: 1})
        return lacks

    async def _give(self, group: GroupRecord, source: str, target: Candidate) -> None:
        added = any(peer.added and peer.name == target.node for peer in self._state.config.peers)
        await self.move(group, source, target, "a node was added" if added else "a node is drained no more")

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
                await self._state.rpc.call(source, "transfer", plan, CHANGE_TIMEOUT_S)
            if self._state.acting().groups.get(group.group) != group or not self.can_move(group):
                return
        await self._begin(group, next(m for m in group.members if m.node == source), target, why)

    def _load(self) -> Mapping[str, float]:
        return weighted(self._state.acting().load(), self._state.config.capacity.weights)

    def _all_well(self, group: GroupRecord) -> bool:
        return all(self._state.fleet.report(member.node) is not None for member in group.members)

    async def _begin(self, group: GroupRecord, lost: Placed, chosen: Candidate | None, why: str) -> bool:
        """Record a replica replacement, then take its first step. Return False if there is no target node."""
        if chosen is None:
            return False
        add = Placed(group.next_replica, chosen.node, chosen.az, chosen.rack, chosen.disk)
        swap = Swap(add, lost.replica)
        record = msgspec.structs.replace(group, swap=swap, next_replica=group.next_replica + 1)
        await self._state.commit(groups=(record,))
        self._state.world.event("replacement-began", group=group.group, lost=lost.node, replica=lost.replica,
                                successor=add.node, successor_replica=add.replica, why=why)  # fmt: skip
        await self._advance(record, swap)
        return True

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
                group = msgspec.structs.replace(group, swap=msgspec.structs.replace(swap, created=True))
                await self._state.commit(groups=(group,))
        except RpcError as error:
            if error.code == "lost-votes":
                await self._abandon(group, swap)  # made by a call whose answer did not come, and lost since
            return  # it goes on by itself, or is asked again at the next step
        plan = (group.group, (swap.add.replica, swap.add.node, swap.add.az, swap.add.rack), swap.remove)
        if claim is not None:
            self._asked[key] = self._state.world.spawn(self._ask(claim[0].node, plan), "swap")
            return
        for node in stalled:
            self._state.rpc.notify(node, "swap", plan)

    async def _ask(self, leader: str, plan: object) -> bool:
        """Whether the new replica is in."""
        try:
            await self._state.rpc.call(leader, "swap", plan, CHANGE_TIMEOUT_S)
        except RpcError:
            return False
        self._state.kick()
        return True

    async def _complete(self, group: GroupRecord, swap: Swap) -> None:
        members = (*(m for m in group.members if m.replica != swap.remove), swap.add)
        done = msgspec.structs.replace(group, members=members, swap=None)
        await self._state.commit(groups=(done,))
        self.replaced_at[swap.add.az] = self._state.world.now()
        self._state.world.event("replacement-done", group=group.group, node=swap.add.node, replica=swap.add.replica)
        await self._state.push_map()

    async def _create(self, group: GroupRecord, placed: Placed) -> None:
        version = self._state.acting().version
        plan = (version, placed.disk, group.group, group.table, group.start, group.end, placed.replica, None)
        await self._state.rpc.call(placed.node, "create-replica", plan, CREATE_TIMEOUT_S)

    async def _abandon(self, group: GroupRecord, swap: Swap) -> None:
        """Abandon a replacement replica. If the group has already made it a voter, record it as a member, so that it is
        replaced like any lost replica."""
        claim = self._state.fleet.leading(group.group)
        if claim is None:
            return
        try:
            plan = (group.group, swap.add.replica)
            out = await self._state.rpc.call(claim[0].node, "drop-learner", plan, CHANGE_TIMEOUT_S)
        except RpcError:
            return  # it is asked again at the next step
        members = group.members
        if not out:
            members = (*(m for m in members if m.replica != swap.remove), swap.add)
        await self._state.commit(groups=(msgspec.structs.replace(group, members=members, swap=None),))
        self._state.world.event("replacement-given-up", group=group.group, node=swap.add.node,
                                replica=swap.add.replica, voter=not out)  # fmt: skip
        if not out:
            await self._state.push_map()
