"""Membership of a replication group: members, configurations, and the changes that lead from one to the next.

A configuration is an entry of the group's own log. It is *active* on a replica as soon as that replica has it in its
log, committed or not (Ongaro's dissertation, section 4.1). Changes form a chain: each is proposed only once its
predecessor is committed, so that the quorums of neighbours in the chain always intersect:

* a change of learners leaves the voters as they are;
* a change of voters goes through a *joint* configuration (``voters`` and ``incoming``), in which every decision needs a
  majority of both (section 4.3); :mod:`cluster.core.paxos.membership` leaves it as soon as it is committed.

``number`` counts the chain; of two configurations of a group the one with the higher number is the newer.

A member is a *storage replica*, which holds log and rows, or a *log replica*, which holds recent log alone: an acceptor
that stands in for a storage replica while that is away [P22 §5]. Which of the two it is, and for whom it stands in, is
written into its id, so that no message or record needs another field for it.
"""

from __future__ import annotations

import json
from typing import NamedTuple

from cluster.core.paxos.errors import ChangeRefused

MEMBERS_MAX = 16
"""Members of one configuration, of all kinds; far above what placement asks for."""


LOG_REPLICA_BITS = 32
"""Ids of storage replicas are below 2**32. That of a log replica is the id of whom it stands in for, then so many bits
drawn for it alone."""
LOG_REPLICAS_FROM = 1 << LOG_REPLICA_BITS


def log_replica_id(stands_for: int, drawn: int) -> int:
    """The id of a log replica that stands in for the storage replica ``stands_for``. ``drawn``: random bits, since two
    leaders that know nothing of each other must not choose the same id."""
    return stands_for << LOG_REPLICA_BITS | drawn & (LOG_REPLICAS_FROM - 1)


class Member(NamedTuple):
    """A replica and where it lives. ``replica`` is never reused within the group, even where the node returns."""

    replica: int
    node: str
    zone: str
    rack: str

    @property
    def log_only(self) -> bool:
        """Whether it is a log replica: it votes, and never leads, serves reads, or gives others its state."""
        return self.replica >= LOG_REPLICAS_FROM

    @property
    def stands_for(self) -> int:
        """The storage replica whose place a log replica holds; 0 for a storage replica."""
        return self.replica >> LOG_REPLICA_BITS


class Configuration(NamedTuple):
    """A replication group's membership: ``voters``, ``incoming`` voters while joint, and non-voting ``learners``."""

    voters: tuple[Member, ...]
    incoming: tuple[Member, ...] = ()
    learners: tuple[Member, ...] = ()
    number: int = 0

    @property
    def joint(self) -> bool:
        return bool(self.incoming)

    def voter_sets(self) -> tuple[tuple[Member, ...], ...]:
        """The sets of voters (two in a joint configuration); a decision needs a majority of each."""
        return (self.voters, self.incoming) if self.incoming else (self.voters,)

    def voting(self) -> tuple[Member, ...]:
        """Every member that votes in some set, each once, in a stable order."""
        return _unique(self.voters + self.incoming)

    def members(self) -> tuple[Member, ...]:
        """All voters and learners of the group, each once, in a stable order."""
        return _unique(self.voters + self.incoming + self.learners)

    def find(self, replica: int) -> Member | None:
        for member in self.voters + self.incoming + self.learners:
            if member.replica == replica:
                return member
        return None

    def held(self) -> frozenset[int]:
        """The ids of the storage replicas that log replicas substitute for, or are about to."""
        return frozenset(member.stands_for for member in self.voting() + self.learners if member.log_only)

    def stood_in_for(self, voters: tuple[Member, ...]) -> tuple[Member, ...]:
        """The storage replicas that the log replicas among ``voters`` substitute for."""
        places = {member.stands_for for member in voters if member.log_only}
        return tuple(member for member in self.members() if member.replica in places)

    def has_place(self, replica: int) -> bool:
        """Whether a storage replica votes, or somebody votes in its place until it is back."""
        return self.votes(replica) or replica in self.held()

    def votes(self, replica: int) -> bool:
        return any(member.replica == replica for member in self.voters + self.incoming)


class AddLearner(NamedTuple):
    """Let ``member`` receive the log without voting."""

    member: Member


class RemoveLearner(NamedTuple):
    """Drop a learner."""

    replica: int


class ChangeVoters(NamedTuple):
    """Swap voters by a joint configuration: ``add`` must be learners already, ``remove`` and ``demote`` voters; any of
    them may be empty. Who is demoted goes on as a learner, and may vote again later: it has kept its memory."""

    add: tuple[int, ...] = ()
    remove: tuple[int, ...] = ()
    demote: tuple[int, ...] = ()


Change = AddLearner | RemoveLearner | ChangeVoters


def _unique(members: tuple[Member, ...]) -> tuple[Member, ...]:
    return tuple({member.replica: member for member in members}.values())


def successor(config: Configuration, change: Change) -> Configuration:
    """The configuration after ``change``. Raises :class:`ChangeRefused` where the change makes no sense on this one."""
    if config.joint:
        raise ChangeRefused("a change of voters is in progress; wait until the joint configuration is left")
    number = config.number + 1
    if isinstance(change, AddLearner):
        if config.find(change.member.replica):
            raise ChangeRefused(f"replica {change.member.replica} is a member already; a returning one needs a new id")
        # A node that lost its disk brings the successor of its own dead replica, which votes, or did until log replicas
        # came.
        held = config.held()
        if any(change.member.node == m.node for m in config.learners if m.replica not in held):
            raise ChangeRefused(f"node {change.member.node} holds a learner of this group already; remove it first")
        if len(config.members()) >= MEMBERS_MAX:
            raise ChangeRefused(f"the group has {MEMBERS_MAX} members, the most allowed; remove one first")
        return config._replace(learners=(*config.learners, change.member), number=number)
    if isinstance(change, RemoveLearner):
        if all(member.replica != change.replica for member in config.learners):
            raise ChangeRefused(f"replica {change.replica} is not a learner of this group")
        learners = tuple(member for member in config.learners if member.replica != change.replica)
        return config._replace(learners=learners, number=number)
    return _joint(config, change, number)


def _joint(config: Configuration, change: ChangeVoters, number: int) -> Configuration:
    learners = {member.replica: member for member in config.learners}
    for replica in change.add:
        if replica not in learners:
            raise ChangeRefused(f"replica {replica} is not a learner; add it as one and let it catch up first")
    voters = {member.replica for member in config.voters}
    out = change.remove + change.demote
    for replica in out:
        if replica not in voters:
            raise ChangeRefused(f"replica {replica} is not a voter of this group")
    kept = tuple(member for member in config.voters if member.replica not in out)
    incoming = kept + tuple(learners[replica] for replica in change.add)
    if not incoming:
        raise ChangeRefused("the change would leave the group without voters")
    if all(member.log_only for member in incoming):
        raise ChangeRefused("the change would leave only log replicas, of which none can lead")
    if len({member.node for member in incoming}) < len(incoming):
        raise ChangeRefused("the change would give one node two votes; remove its old member in the same change")
    if not change.add and not out:
        raise ChangeRefused("the change adds and removes nobody")
    demoted = tuple(member for member in config.voters if member.replica in change.demote)
    return config._replace(
        incoming=incoming,
        learners=tuple(member for member in config.learners if member.replica not in change.add) + demoted,
        number=number,
    )


def left(config: Configuration) -> Configuration:
    """The configuration that follows a joint one: the incoming voters alone. Voters that are not among them are out."""
    if not config.joint:
        raise ChangeRefused("the configuration is not joint")
    return config._replace(voters=config.incoming, incoming=(), number=config.number + 1)


def encode(config: Configuration) -> bytes:
    """Serialize a group's membership as the payload of a CONFIG log entry."""
    return json.dumps(config, separators=(",", ":")).encode()


def decode(payload: bytes) -> Configuration:
    """Parse a group's membership as written by :func:`encode`. Raises :class:`ValueError` for anything else."""
    try:
        voters, incoming, learners, number = json.loads(payload)
        parts = (voters, incoming, learners)
        members = [tuple(Member(int(r), str(n), str(z), str(k)) for r, n, z, k in part) for part in parts]
        return Configuration(members[0], members[1], members[2], int(number))
    except (TypeError, ValueError, UnicodeDecodeError) as error:
        raise ValueError(f"not a configuration: {payload[:80]!r}") from error
