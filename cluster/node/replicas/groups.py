"""What a node with replicas does on request (elections, changes of membership, barriers, digests), and its reports."""

from __future__ import annotations

import asyncio
import dataclasses
from typing import Any

import msgspec

from cluster.core.formats import NEWEST
from cluster.core.partition.lifecycle import ReplicaState
from cluster.core.paxos.configuration import AddLearner, Change, ChangeVoters, Member, RemoveLearner
from cluster.core.paxos.errors import Busy, ChangeRefused, NotLeader
from cluster.core.paxos.group import Role
from cluster.core.routing import GroupStanding
from cluster.node import calls
from cluster.node.pace import until_next_turn
from cluster.node.replicas.answers import not_leader, replica_of
from cluster.node.replicas.gauge import Gauge
from cluster.node.replicas.hand_over import HandOvers
from cluster.node.replicas.host import ReplicaHost
from cluster.node.replicas.replica import Replica
from cluster.node.replicas.scrub.disk import DiskScrub
from cluster.node.replicas.stand_ins import CAUGHT_UP_SLOTS, StandIns
from cluster.node.reports import REPORT_INTERVAL_S, ReplicaReport, Report
from cluster.node.rpc import RpcError
from cluster.store.superblock import store
from cluster.world import DiskFailed

STANDING_INTERVAL_S = 5.0
CAMPAIGN_WAIT_S = 2.5
CHANGE_WAIT_S = 4.5
DIGEST_WAIT_S = 30.0
SUCCESSOR_SHOWN_S = 1.0
"""How long the status names a leader's successor. An observer asks the two nodes at different moments, and so may find
that neither leads even after the hand-over has ended."""

_encode = msgspec.msgpack.Encoder().encode


class GroupServices:
    """Administrative RPCs and reports for groups: tables' on storage nodes, the system group on the control plane."""

    def __init__(self, host: ReplicaHost) -> None:
        self._host = host
        self._world = host.world
        config = host.config
        self._admins = [peer.name for peer in config.of_role("autoadmin")]
        self._memds = [peer.name for peer in config.of_role("memds")] if config.role == "storage" else []
        self._said: dict[str, GroupStanding] = {}
        """By group that is led here: what MemDS was told of it."""
        self._reports: dict[str, ReplicaReport] = {}
        self._outdated = host.activity.subscribe()
        self._leases_steady_at = 0.0
        """Until then any lease may end, because a peer has come or gone."""
        self._reported: tuple[tuple[object, ...], msgspec.Raw] = ((), msgspec.Raw())
        """What the last report said, and its bytes."""
        self.disk_scrub = DiskScrub(host)
        self.hand_overs = HandOvers(host)
        self.stand_ins = StandIns(host)
        self.gauge = Gauge(host)
        host.on_change.append(self._changed)
        host.on_support.append(self._support_changed)
        host.on_gone.append(lambda group: self._said.pop(group, None))
        rpc = host.rpc
        rpc.register_async(calls.CAMPAIGN, self._campaign, str)
        rpc.register_async(calls.SWAP, self._swap, tuple[str, Member, int])
        rpc.register_async(calls.DROP_LEARNER, self._drop_learner, tuple[str, int])
        rpc.register_async(calls.BARRIER, self._barrier, dict[str, Any])
        rpc.register_async(calls.DIGEST, self._digest, dict[str, Any])
        rpc.register_async(calls.RAISE_FORMAT, self._raise_format, int)
        self._raising = asyncio.Lock()

    def start(self) -> None:
        self._world.spawn(self._report_forever(), "report")
        self.stand_ins.start()
        if self._memds:
            self._world.spawn(self._standings_forever(), "standings")

    # --- reports ---

    def _support_changed(self, nodes: list[str]) -> None:
        self._leases_steady_at = self._world.now() + self._host.config.timing.lease_s

    def _refresh_reports(self) -> None:
        now, replicas, reports = self._world.now(), self._host.replicas, self._reports
        if self._leases_steady_at:
            for name in replicas:
                self._outdated.add(name)
            if now > self._leases_steady_at:
                self._leases_steady_at = 0.0
        for name in self._outdated.take():
            if (replica := replicas.get(name)) is None:
                reports.pop(name, None)
                continue
            reports[name] = _report(replica, now)
            if replica.leading and not reports[name].leading:  # it may get its lease without a turn
                self._outdated.add(name)

    def status(self) -> list[dict[str, Any]]:
        """The status of each replica on this node, for the controller."""
        found, now = [], self._world.now()
        for _, replica in sorted(self._host.replicas.items()):
            report, group, config = _report(replica, now), replica.group, replica.group.config
            found.append(
                {"group": report.group, "replica": report.replica, "leader": report.leading, "ballot":
                list(group.ballot),
                 "commit": report.commit, "applied": report.applied, "role": group.role.value,
                 "voters": [m.node for m in config.voters if not m.log_only],
                 "log_replicas": [m.node for m in config.voters if m.log_only],
                 "learners": [m.node for m in config.learners if not m.log_only],
                 "joint": config.joint, "config": config, "table": replica.spec.table,
                 "acked": self._acked(group), "first": replica.log.first_slot,
                 "copied_bytes": replica.copied_bytes,
                 "damaged": replica.damaged, **_split_status(replica), **_successor_status(replica, now)}
            )  # fmt: skip
        return found

    def _acked(self, group: Any) -> dict[str, int]:
        """As leader: the last slot each voter's node is known to have durably; what redundancy is judged by."""
        if group.role is not Role.LEADER:
            return {}
        return {member.node: group.acked(member.replica) for member in group.config.voting()}

    async def _report_forever(self) -> None:
        config = self._host.config
        while True:
            self._refresh_reports()
            report = Report(
                config.name, config.role, config.az, config.rack, self._host.disk,
                self._host.superblock.incarnation, tuple(sorted(self._reports.values())),
            )  # fmt: skip
            if report != self._reported[0]:
                self._reported = report, msgspec.Raw(_encode(report))
            for admin in self._admins:
                self._host.rpc.notify(admin, calls.REPORT, self._reported[1])
            if config.role == "storage":
                self.gauge.look()
            await until_next_turn(self._world, REPORT_INTERVAL_S)

    def _changed(self, replica: Replica) -> None:
        """Tell MemDS at once when a group here begins to lead or changes its members."""
        if not replica.leading:
            self._said.pop(replica.spec.group, None)
            return
        standing = replica.standing()
        if self._said.get(replica.spec.group) != standing:
            self._said[replica.spec.group] = standing
            for node in self._memds:
                self._host.rpc.notify(node, calls.STANDING, [(replica.spec.group, standing)])

    async def _standings_forever(self) -> None:
        """Periodically resend leader announcements to MemDS, in case one was lost or a MemDS node restarted."""
        while True:
            await until_next_turn(self._world, STANDING_INTERVAL_S)
            if self._said:
                said = msgspec.Raw(_encode(sorted(self._said.items())))
                for node in self._memds:
                    self._host.rpc.notify(node, calls.STANDING, said)

    # --- services ---

    def _leading(self, group: str) -> Replica:
        replica = replica_of(self._host, group)
        if not replica.leading:
            raise not_leader(replica)
        return replica

    async def _campaign(self, sender: str, group: str) -> bool:
        """Try to lead, and answer once this replica serves, or another one leads."""
        replica = replica_of(self._host, group)
        replica.campaign()

        def elected() -> bool:
            return replica.serving or (replica.leading and replica.inactive)

        def decided() -> bool:
            return elected() or replica.group.leader_node not in ("", self._host.name)

        if not await replica.wait_for(decided, CAMPAIGN_WAIT_S) or not elected():
            raise RpcError("not-elected", group)
        return True

    async def _swap(self, sender: str, params: tuple[str, Member, int]) -> bool:
        """Bring in a new member for another: learner, catch up, joint configuration. Repeatable at any point."""
        group, add, remove = params
        replica = replica_of(self._host, group)
        deadline = self._world.now() + CHANGE_WAIT_S
        while self._world.now() < deadline:
            replica.group.expect_member(add, self._world.now())  # also by a leader that cannot commit its first entry
            replica.stepped()
            self._leading(group)
            config = replica.group.config
            if not config.joint and replica.group.config_committed:
                change = self._next_change(replica, add, remove)
                if change is None and config.has_place(add.replica):
                    return True
                if change is not None and await self._has_rows(replica, add, change) and replica.group.config is config:
                    self._propose(replica, change)
            await replica.wait_for(lambda: False, 0.1)
        raise RpcError("not-yet", f"{group}: replica {add.replica} is not in yet")

    async def _has_rows(self, replica: Replica, add: Member, change: Change) -> bool:
        """Whether a learner has the rows to become a voter. For a split's child, the full log does not imply it."""
        if replica.birth is None or not isinstance(change, ChangeVoters) or not change.add:
            return True
        try:
            await self._host.rpc.call(add.node, calls.READY_TO_LEAD, (replica.spec.group, add.replica, replica.applied))
        except RpcError:
            return False
        return True

    def _next_change(self, replica: Replica, add: Member, remove: int) -> Change | None:
        """The next membership change needed to replace a replica, or None if there is nothing to propose now."""
        config = replica.group.config
        # Whoever is to go may have made room for log replicas already: they hold its place, and go with it.
        leaving = tuple(m.replica for m in config.voters if remove in (m.replica, m.stands_for))
        if config.has_place(add.replica):
            if leaving:
                return ChangeVoters(remove=leaving)
            return RemoveLearner(remove) if config.find(remove) is not None else None
        # One replacement at a time: an earlier learner is of one given up, proposed by a call that outlived it.
        held = config.held()
        if stale := [m.replica for m in config.learners if m.replica < add.replica and m.replica not in held]:
            return RemoveLearner(stale[0])
        if config.find(add.replica) is None:
            return AddLearner(add)
        return ChangeVoters(add=(add.replica,), remove=leaving) if self._caught_up(replica, add.replica) else None

    def _caught_up(self, replica: Replica, learner: int) -> bool:
        acked = replica.group.acked(learner)
        return acked > 0 and acked >= replica.group.last_slot - CAUGHT_UP_SLOTS

    def _propose(self, replica: Replica, change: Change) -> None:
        try:
            replica.group.propose_config(change, self._world.now())
        except NotLeader as error:
            raise RpcError("not-leader", "") from error
        except (ChangeRefused, Busy):
            return  # another change is under way; look again
        self._host.touch(replica)

    async def _drop_learner(self, sender: str, params: tuple[str, int]) -> bool:
        """Remove a learner from a group and return True. Return False if it has become a voter: a promotion that has
        started is completed, never rolled back."""
        group, learner = params
        replica = self._leading(group)
        deadline = self._world.now() + CHANGE_WAIT_S
        while self._world.now() < deadline:
            self._leading(group)
            config = replica.group.config
            # With its lease nobody else leads, and what is decided here is how things are.
            now = self._world.now()
            if replica.group.lease_until(now) > now and not config.joint and replica.group.config_committed:
                if config.find(learner) is None:
                    return True
                if config.has_place(learner):
                    return False
                self._propose(replica, RemoveLearner(learner))
            await replica.wait_for(lambda: False, 0.1)
        raise RpcError("not-yet", f"{group}: replica {learner} is not out yet")

    async def _barrier(self, sender: str, params: dict[str, Any]) -> dict[str, int]:
        replica = self._leading(params["group"])
        try:
            return {"slot": replica.barrier()}
        except (NotLeader, Busy) as error:
            raise RpcError("not-leader", "") from error

    async def _digest(self, sender: str, params: dict[str, Any]) -> dict[str, Any]:
        """The digest of this replica's items at a barrier, once it has applied it."""
        replica, slot = replica_of(self._host, params["group"]), int(params["slot"])
        wait_s = min(float(params.get("timeout_s", DIGEST_WAIT_S)), DIGEST_WAIT_S)
        before = replica.digesting[slot]
        if not await replica.wait_for(lambda: slot in replica.digests, wait_s):
            if replica.digesting[slot] > before:
                raise RpcError("in-progress", f"{replica.digesting[slot]:,} rows digested")
            why = f"applied {replica.applied} of {slot}" + (f"; {replica.damaged}" if replica.damaged else "")
            raise RpcError("not-yet", why)
        digest = replica.digests[slot]
        return {"slot": slot, "digest": digest.digest, "items": digest.items, "bytes": digest.bytes}

    async def _raise_format(self, sender: str, format: int) -> str:
        """Raise the format version that this node may write and send, and return its disk id; idempotent."""
        host = self._host
        if not sender.startswith("autoadmin-"):
            raise RpcError("forbidden", "only the control plane raises the format")
        if format > NEWEST:
            raise RpcError("unknown-format", f"this node reads formats up to {NEWEST}")
        async with self._raising:
            if format > host.format:
                raised = dataclasses.replace(host.superblock, format=format)
                try:
                    await self._world.offload(store, self._world.log, raised)
                except DiskFailed as error:
                    raise RpcError("disk-failed", str(error)) from error
                host.superblock = raised
                self._world.event("format-raised", format=format)
        return host.disk


def _split_status(replica: Replica) -> dict[str, Any]:
    """Status fields that mark a group as already split, or as a split's child that is not initialised yet."""
    if replica.split is not None:
        return {"children": [replica.split.left, replica.split.right]}
    return {"unborn": True} if replica.lifecycle.phase is ReplicaState.UNINITIALISED else {}


def _successor_status(replica: Replica, now: float) -> dict[str, str]:
    """The status field that names the node to which this replica has just handed the lead."""
    node = replica.group.successor_since(now - SUCCESSOR_SHOWN_S)
    return {} if node is None else {"successor": node}


def _report(replica: Replica, now: float) -> ReplicaReport:
    group, config = replica.group, replica.group.config
    leading = replica.leading and group.lease_until(now) > now
    return ReplicaReport(
        replica.spec.group, replica.spec.replica, leading, group.ballot.round, group.commit, replica.applied,
        tuple(m.replica for m in config.voters), tuple(m.replica for m in config.learners), config.joint,
        replica.counted,
    )  # fmt: skip
