"""The names of the invariants that :mod:`cluster.sim.invariants` checks."""

from __future__ import annotations

from typing import Final

ONE_LEADER: Final = "one-leader-per-ballot"
ONE_VALUE: Final = "one-value-per-slot"
NOTHING_LOST: Final = "no-committed-entry-lost"
LEASE: Final = "leases-exclusive"
STATES: Final = "applied-states-equal"
DURABLE: Final = "acknowledged-is-durable-on-a-quorum"
SPEECH: Final = "durable-before-spoken"
AMNESIA: Final = "no-vote-by-an-amnesiac"
OVERLAP: Final = "configurations-overlap"
LOG_ONLY: Final = "log-replicas-never-lead"
ATOMIC: Final = "transactions-whole"
RELIEF: Final = "relieved-by-who-has-the-log"
SUCCESSION: Final = "successor-has-the-log"
ASKED: Final = "peers-asked-before-an-election"
ONE_GROUP: Final = "one-group-per-key"

PROPERTIES: Final[dict[str, str]] = {
    ONE_LEADER: "a ballot has one leader, in one life of one node",
    ONE_VALUE: "a decided slot has one value, on every replica, for ever",
    NOTHING_LOST: "whoever becomes leader has everything that was decided under lower ballots",
    LEASE: "no replica holds a lease once another one was elected under a higher ballot",
    STATES: "replicas that applied the same position applied the same writes",
    DURABLE: "what is committed or acknowledged is on the disks of a quorum that spans two zones",
    SPEECH: "a vote leaves a node only when what it promises or accepts is on that node's disk",
    AMNESIA: "a replica that came back without a vote it had given never votes again",
    OVERLAP: "the quorums of consecutive configurations intersect",
    LOG_ONLY: "a log replica never leads",
    ATOMIC: "a transaction is decided once, and each of its items goes the way of the decision",
    RELIEF: "log replicas go only once whoever they stood in for has what was decided a second before",
    SUCCESSION: "a leader hands over only to a member that has all of its log on disk",
    ASKED: "who doubts a leader stands for election only once a quorum has said that it hears none either",
    ONE_GROUP: "a group is split once and writes nothing after that; its children write nothing before",
}
"""What is looked at, in words."""
