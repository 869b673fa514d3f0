"""What a node gives up, and in which order, as its disk fills.

The write-ahead log is cut back by itself, so a disk's *room* is its free space together with that log. As shares of
the disk:

=================  =====================================================================================================
room below 1/2     large replicas move to emptier nodes, and B-trees give their free pages back
room below 5/16    writes that add to a table are refused
room below 3/16    no replica is copied or split here, and none that is far behind catches up
free below 3/16    log that is kept for followers and the archive is given up
free below 1/8     all writes but deletes are refused
free below 1/16    the node stops (:mod:`cluster.node.disk_trouble`)
=================  =====================================================================================================

Writes can come faster than checkpoints and reports. So a node also takes only as much log as its next checkpoint has
room for, and lets further writes wait for that.

Each step leaves the room that the later ones need, so that only something else on the disk can stop a node. Leaders do
the refusing, from what their members report: a follower that refused entries would cost a copy, and tell nobody why.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from enum import IntEnum
from typing import Final, NamedTuple

from cluster.core.items import image_size
from cluster.core.paxos.configuration import Member

STEP: Final = 1 / 64
"""A disk is measured after so much log, and less is not worth moving or cleaning up."""
REPORTED: Final = 7 / 8
"""With more room than this share, a node does not report its disk."""
CRAMPED: Final = 1 / 2
FOR_GROWTH: Final = 5 / 16
OVERRUN: Final = 1 / 4
"""The room that is left if all log turns out to be growth."""
FOR_REPAIR: Final = 3 / 16
FOR_OLD_LOG: Final = 3 / 16
FOR_WRITES: Final = 1 / 8
TO_RUN: Final = 1 / 16
TO_RETURN: Final = 1 / 8
"""The room that a stopped node waits for, lest it stop again at once."""
TO_RECOVER: Final = 1 / 32
"""Free space for stating every replica once more, before which no older log can go."""
FOR_LOG_REPLICAS: Final = 3 / 8
HELD_ANYWAY: Final = 1 / 8
"""Log replicas may hold this share of the disk, and more while that leaves :data:`FOR_LOG_REPLICAS`. So their groups
are refused before any other."""
PARTITION_MAX: Final = 1 / 4
"""A partition is split at this share of a disk, while there is still room for the copy."""


class DiskUse(NamedTuple):
    """How a node's disk is used, in bytes."""

    size: int
    free: int
    log: int
    """The segments of the write-ahead log that the node can do without."""
    held: int = 0
    """The others: they have entries that only log replicas keep."""

    @property
    def room(self) -> int:
        return self.free + self.log

    def leaves(self, share: float, after_bytes: int = 0) -> bool:
        """Whether so many more bytes would leave a share of the disk as room."""
        return self.room - after_bytes >= share * self.size

    def has_free(self, share: float) -> bool:
        return self.free >= share * self.size

    def with_more_log(self, size: int) -> DiskUse:
        size = min(size, self.free)
        return self._replace(free=self.free - size, log=self.log + size)

    @property
    def checkpoint_capacity(self) -> float:
        """The bytes of log whose rows fit into the B-trees. A checkpoint has each of them twice for a moment."""
        return min((self.free - FOR_WRITES * self.size) / 2, self.room - OVERRUN * self.size)

    @property
    def can_return(self) -> bool:
        return self.has_free(TO_RECOVER) and self.leaves(TO_RETURN)

    @property
    def can_run(self) -> bool:
        return self.has_free(TO_RUN) or self.can_return

    def lack(self, share: float) -> str:
        """The message of a node that is out of service."""
        free, size, needed = self.free >> 10, self.size >> 10, int(share * self.size) >> 10
        return f"the disk is full: {free:,} of {size:,} KiB are free, {needed:,} are needed"


class Refusing(IntEnum):
    """The writes that are refused. Each level includes those before it."""

    NOTHING = 0
    GROWTH = 1
    ALL_BUT_DELETES = 2
    ALL = 3


class DiskReport(NamedTuple):
    """What a node whose disk is filling tells the control plane, and the leaders of its groups."""

    use: DiskUse
    tables_bytes: int
    large: dict[str, int]
    """By group: the size of each B-tree that is worth moving."""
    hollow: list[str]
    """The groups that can grow into the free pages of their B-trees."""

    @property
    def is_own_doing(self) -> bool:
        """Whether it is mostly the database that has filled the disk."""
        return 2 * (self.tables_bytes + self.use.held) >= self.use.size - self.use.room

    @property
    def refusing(self) -> Refusing:
        """For the node's storage replicas."""
        if not self.use.has_free(FOR_WRITES):
            return Refusing.ALL_BUT_DELETES
        return Refusing.NOTHING if self.use.leaves(FOR_GROWTH) else Refusing.GROWTH

    @property
    def refusing_for_log_replicas(self) -> Refusing:
        use = self.use
        holds_much = use.held > HELD_ANYWAY * use.size
        if not use.has_free(FOR_WRITES):
            return Refusing.ALL if holds_much else Refusing.ALL_BUT_DELETES
        return Refusing.ALL_BUT_DELETES if holds_much and not use.leaves(FOR_LOG_REPLICAS) else Refusing.NOTHING


class Shortage(NamedTuple):
    """The writes that a group refuses, and the message for its clients."""

    refusing: Refusing
    why: str

    def refuses(self, before: bytes | None, after: bytes | None) -> bool:
        """Whether an item must not change from one image to another. None stands for no item."""
        if after is None:
            return self.refusing is Refusing.ALL
        if self.refusing is not Refusing.GROWTH:
            return True
        return before is None or image_size(after) > image_size(before)


def shortage(
    group: str, members: Iterable[Member], reports: Mapping[str, DiskReport], *, is_whole: bool, may_grow: bool = False
) -> Shortage | None:
    """What a group refuses for the sake of its members' disks. ``may_grow`` exempts it from the first step.

    One disk that something else has filled costs no write, if the group ``is_whole`` otherwise. Its node stops if need
    be, as if the disk had failed."""
    short: list[tuple[Refusing, Member]] = []
    for member in members:
        if (report := reports.get(member.node)) is None:
            continue
        refusing = report.refusing_for_log_replicas if member.log_only else report.refusing
        is_exempt = refusing is Refusing.GROWTH and (may_grow or group in report.hollow)
        if refusing and not is_exempt:
            short.append((refusing, member))
    if not short:
        return None
    refusing, member = max(short)
    if is_whole and len(short) == 1 and not reports[member.node].is_own_doing:
        return None
    return Shortage(refusing, _why(refusing, member))


def _why(refusing: Refusing, member: Member) -> str:
    if member.log_only:
        return (
            f"Writes are refused: {member.node} has no more room for the log that it keeps for a replica which is "
            "away. They resume when the missing nodes or the archive are back."
        )
    refused = "Writes that add data" if refusing is Refusing.GROWTH else "All writes but deletes"
    return (
        f"{refused} are refused: the disk of {member.node} is nearly full. "
        "Delete items or tables, or add storage nodes."
    )
