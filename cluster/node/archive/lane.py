"""How far one replica's log is archived."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cluster.core import archive
from cluster.core.archive import Cutter, Tip
from cluster.core.paxos.configuration import Member
from cluster.core.paxos.messages import Entry
from cluster.node.archive.reader import ChainReader

if TYPE_CHECKING:
    from cluster.node.replicas.replica import Replica


class Segment:
    """A whole segment of a replica's own log, not yet known to be archived."""

    __slots__ = ("begun_ms", "content", "ended_ms", "first", "last", "since")

    def __init__(self, entries: list[Entry], begun_ms: int, ended_ms: int, now: float) -> None:
        self.first, self.last = entries[0].slot, entries[-1].slot
        self.begun_ms, self.ended_ms = begun_ms, ended_ms
        self.content = archive.content_of(entries)
        """Summed up when it was decided; what is uploaded, maybe much later, must still be that."""
        self.since = now


class ArchiveLane:
    """One replica's archiving state: where the archive ends, and how much of its log is cut into segments."""

    __slots__ = (
        *("cutter", "ended_ms", "lacking_since", "leads", "limit_told", "looked_at", "not_before", "place", "replica"),
        *("ended_for_peers", "open_since", "reader", "fetched", "stands_in_for", "tip", "whole"),
    )

    def __init__(self, replica: Replica, reader: ChainReader, span_ms: int) -> None:
        self.replica = replica
        self.reader = reader
        self.place = reader.place
        self.tip: Tip | None = None
        self.cutter = Cutter(1, span_ms)
        self.ended_ms = 0
        self.whole: Segment | None = None
        self.fetched: list[Entry] = []
        """Where the next segment begins on disk: its entries, and some more."""
        self.open_since: float | None = None
        """When the segment that is being cut was first seen with a write in it."""
        self.not_before = 0.0
        self.lacking_since: float | None = None
        self.ended_for_peers = False
        """Whether this leader, which lacks log, has ended the open segment so that a follower can upload it."""
        self.leads = False
        """Whether its replica led when it last looked for a segment: only leaders begin a chain anew."""
        self.stands_in_for: Member | None = None
        """The leader that left the last segment to this follower. It may lack the log of the next ones, too."""
        self.looked_at = 0.0
        self.limit_told = -1
        """The end of the archive at which it was last said that log beyond it had to go."""

    def at_rest(self, replica: Replica) -> bool:
        """Whether the archiver has examined all of a replica's log, and no segment is open or pending."""
        cutter = self.cutter
        if self.tip == archive.ORIGIN and replica.leading:  # it has yet to begin the first segment
            return False
        known = self.replica is replica and self.tip is not None and self.whole is None and not cutter.begun_ms
        return known and replica.applied < cutter.next and replica.log.first_slot <= cutter.first

    def move(self, tip: Tip) -> None:
        """Record that the archive ends at ``tip``, and start the next segment after it."""
        self.tip = tip
        self.cutter = Cutter(tip.last + 1, self.cutter.span_ms)
        self.ended_ms = 0
        self.whole = None
        self.fetched = []
        self.open_since = None
        self.lacking_since = None
        self.ended_for_peers = False
