"""The real core in a small group, explored as TLC explores the model `cluster/specs/Group.tla`: every order of the same
steps, checked against the same invariants after each.

A step is what the model takes for one: an election with the promises of one quorum, a write, or one message of a
leader, old ones included, with its answer. Whatever is not delivered is lost.
"""

from __future__ import annotations

import pickle
from collections.abc import Iterator
from typing import Any

import pytest

from cluster.core.paxos.ballot import Ballot
from cluster.core.paxos.configuration import LOG_REPLICAS_FROM, Configuration, Member, log_replica_id
from cluster.core.paxos.errors import ProtocolBroken
from cluster.core.paxos.group import Group, GroupOptions, HardState, Role
from cluster.core.paxos.lease import Granted
from cluster.core.paxos.messages import Accept, AcceptReply, Entry, Message, Prepare, Promise, Record, Refuse
from tests.helpers.group import bugs as group_bugs

pytestmark = [pytest.mark.long, pytest.mark.timeout(600)]

THREE = tuple(Member(replica, f"n{replica}", zone, zone) for replica, zone in enumerate("abc", 1))
ONE_LEFT = (THREE[0], *(Member(log_replica_id(m.replica, 1), m.node, m.zone, m.rack) for m in THREE[1:]))
"""Log replicas stand in for two of the three."""
OPTIONS = GroupOptions(message_bytes=1)
"""An entry a message, so that any part of a log may arrive."""
ELECTIONS_MAX = 4
WRITES_MAX = 1
Step = tuple[str, int, Any]


class Broken(AssertionError):
    """An invariant of the model does not hold in the core."""


class NoLeases:
    """Nodes that support nobody: deciding needs no lease, and elections may come at any time."""

    incarnation, quiet_until = 1, 0.0

    def __init__(self, node: str) -> None:
        self.node = node

    def supporting(self, peer: str, epoch: int, now: float) -> bool:
        return False

    def support_epoch(self, peer: str, now: float) -> int:
        return 0

    def granted(self, peer: str, now: float) -> Granted | None:
        return None


class Half:
    def random(self) -> float:
        return 0.5


class Explored:
    """Three replicas, and what their leaders have under way. Whoever does not lead syncs at once; so do leaders, unless
    they are ``lazy``: then that is a step of its own, and a restart may come before it."""

    def __init__(self, members: tuple[Member, ...], lazy: bool) -> None:
        self.members, self.lazy = members, lazy
        self.groups: dict[int, Group] = {}
        self.records: dict[int, list[Record]] = {member.replica: [] for member in members}
        self.unsynced: dict[int, tuple[int, int]] = {}
        """By lazy leader: how many records are durable, and the sequence number of the last one."""
        self.sent: list[tuple[int, int, Message]] = []
        self.accepts: dict[tuple[int, int, Ballot], list[Accept]] = {}
        self.decided: dict[int, Entry] = {}
        self.elections = self.writes = 0
        for member in members:
            self.start(member.replica, HardState.fresh(Configuration(members)))

    def start(self, replica: int, hard: HardState) -> None:
        self.groups[replica] = Group("g", replica, hard, NoLeases(f"n{replica}"), OPTIONS, Half(), 0.0)
        self.settle(replica)

    def settle(self, replica: int) -> None:
        """Carry out what a replica asks for."""
        group = self.groups[replica]
        while (effects := group.take()) and (effects.persist or effects.sends or effects.committed):
            durable, _ = self.unsynced.get(replica, (len(self.records[replica]), 0))
            self.records[replica] += [record for _, record in effects.persist]
            for send in effects.sends:
                if isinstance(send.message, Accept):
                    self.accepts.setdefault((replica, send.to.replica, send.message.ballot), []).append(send.message)
                else:
                    self.sent.append((replica, send.to.replica, send.message))
            if effects.persist:
                self.unsynced[replica] = durable, effects.persist[-1][0]
                if not self.lazy or group.role is not Role.LEADER:
                    self.sync(replica)
        for entry in group.decided(1, group.commit):
            if self.decided.setdefault(entry.slot, entry) != entry:
                raise Broken(f"DecidedOnce: {self.decided[entry.slot]}, and at {replica} {entry}")

    def sync(self, replica: int) -> None:
        self.groups[replica].persisted(self.unsynced.pop(replica)[1], 0.0)

    def talk(self, one: int, other: int, *kinds: type[Message]) -> None:
        """Deliver messages of these kinds between two until none is left; all others are lost."""
        while self.sent:
            sender, to, message = self.sent.pop(0)
            if {sender, to} == {one, other} and isinstance(message, kinds):
                self.groups[to].step(sender, message, 0.0)
                self.settle(to)

    # --- steps --------------------------------------------------------------------------------------------------------

    def steps(self) -> Iterator[Step]:
        for replica, group in self.groups.items():
            if self.elections < ELECTIONS_MAX and replica < LOG_REPLICAS_FROM:
                yield from (("elect", replica, other) for other in self.groups if other != replica)
            if group.role is Role.LEADER and self.writes < WRITES_MAX:
                yield "write", replica, None
        yield from (("sync", replica, None) for replica in self.unsynced)
        yield from (("accept", link[1], link) for link, messages in self.accepts.items() if messages)

    def do_elect(self, replica: int, voter: int) -> None:
        """With a restart before it, and another ballot where the first one was outbid."""
        self.elections += 1
        durable, _ = self.unsynced.pop(replica, (len(self.records[replica]), 0))
        del self.records[replica][durable:]
        self.start(replica, HardState.replay(self.records[replica]))
        for _ in range(2):
            self.groups[replica].campaign(0.0)
            self.settle(replica)
            self.talk(replica, voter, Prepare, Promise, Refuse)

    def do_write(self, replica: int, _: None) -> None:
        self.writes += 1
        self.groups[replica].propose([b"w"], 0.0)
        self.settle(replica)

    def do_sync(self, replica: int, _: None) -> None:
        self.sync(replica)
        self.settle(replica)

    def do_accept(self, replica: int, link: tuple[int, int, Ballot]) -> None:
        self.groups[replica].step(link[0], self.accepts[link].pop(0), 0.0)
        self.settle(replica)
        self.talk(link[0], replica, AcceptReply, Refuse)

    # --- what must hold -----------------------------------------------------------------------------------------------

    def check(self) -> None:
        newest = max(self.groups.values(), key=lambda group: group.ballot)
        for entry in self.decided.values():
            if newest.role is Role.LEADER and not newest._state.log.holds(entry.slot, entry.ballot):
                raise Broken(f"LeaderHasAll: {newest.replica} leads {newest.ballot} without {entry}")
            states = [group._state for group in self.groups.values()]
            have = [s.me for s in states if s.stable_slot >= entry.slot and s.log.holds(entry.slot, entry.ballot)]
            if len(have) < 2 or min(have) >= LOG_REPLICAS_FROM:
                raise Broken(f"OnQuorum: only {have} have {entry}")

    def key(self) -> object:
        """What the future depends on."""
        replicas = []
        for group in self.groups.values():
            state, leading = group._state, group._state.leading
            progress = leading and [(p.next, p.matched, p.in_flight_bytes) for p in leading.progress.values()]
            log = [entry[:3] for entry in state.log.slice(1, state.log.last_slot)]
            replicas.append(
                (state.promised, log, state.commit, state.matched, state.leader, state.round_seen, progress)
            )
        return repr(
            (replicas, [link for link in self.accepts.items() if link[1]], self.unsynced, self.elections, self.writes)
        )


def explore(steps: int, members: tuple[Member, ...] = THREE, *, lazy: bool = False) -> int:
    """Take every path of so many steps; how many different states there were."""
    first = Explored(members, lazy)
    first.do_elect(1, members[1].replica)  # whoever is first may be called 1, and whoever promised the second
    level, seen = [pickle.dumps(first)], set[int]()
    for left in reversed(range(steps)):
        following = []
        for frozen in level:
            for name, replica, detail in list(pickle.loads(frozen).steps()):
                world: Explored = pickle.loads(frozen)
                getattr(world, f"do_{name}")(replica, detail)
                world.check()
                key = hash(world.key())
                if left and key not in seen:  # most states are those after the last step
                    following.append(pickle.dumps(world))
                seen.add(key)
        level = following
    return len(seen)


@pytest.mark.slow
def test_the_core_keeps_what_the_model_does() -> None:
    assert explore(4) > 5000


@pytest.mark.parametrize("members", [THREE, ONE_LEFT], ids=["three", "one left"])
def test_it_does_so_with_leaders_that_sync_late(members: tuple[Member, ...]) -> None:
    assert explore(3, members, lazy=True) > 100


@pytest.mark.parametrize("bug", ["count_old_ballots", "longest_log_wins", "forget_promises", "minority_elects"])
def test_exploring_finds_a_planted_bug(bug: str) -> None:
    with group_bugs.PLANTS[bug](), pytest.raises((Broken, ProtocolBroken)):
        explore(4)


@pytest.mark.parametrize(("bug", "members"), [("commit_before_durable", THREE), ("log_replicas_decide", ONE_LEFT)])
def test_exploring_late_syncs_finds_a_planted_bug(bug: str, members: tuple[Member, ...]) -> None:
    with group_bugs.PLANTS[bug](), pytest.raises(Broken, match="OnQuorum"):
        explore(3, members, lazy=True)
