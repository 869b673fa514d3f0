"""Finds a consistent cut of a table's logs at a point in time, so that no transaction is partly included. Pure.

Each log is first cut behind its last entry of that moment. A transaction is *in* if any of its commits lies before a
cut. Where it is only prepared at another cut, it is carried out there. Clocks of groups differ a little, so its prepare
may even lie behind that cut: then the cut moves forward to it, which may bring further transactions in. This ends,
because a prepare happened before every commit of its transaction: no cut moves beyond the latest of them in real time.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from cluster.core.cut_short import Attempt
from cluster.core.items import image_stamp
from cluster.core.side import SIDE, TXN, rest
from cluster.core.splits.lineage import Range, Split, ancestry
from cluster.core.transactions import unpack_pending


class Family(NamedTuple):
    """The groups of a table: those that serve, in key order, and the splits that led to them."""

    table: str
    leaves: tuple[Range, ...]
    splits: tuple[Split, ...] = ()

    def birth(self, group: str) -> Split | None:
        """The split that made a group; None for one that the table began with."""
        return next((split for split in self.splits if group in (split.left, split.right)), None)


class Moment(NamedTuple):
    """A point in time for a backup or restore. For *now*, log positions reported by leaders override the clock."""

    wall_ms: int
    positions: dict[str, int]

    def pinned(self, family: Family) -> dict[str, int]:
        """The reported log positions, extended across splits: ancestors count in full, descendants not at all."""
        found = dict(self.positions)
        for group in self.positions:
            found |= {split.parent.group: split.slot for split in ancestry(family.splits, group)}
        for child in (child.group for split in family.splits for child in split.children):
            if any(split.parent.group in self.positions for split in ancestry(family.splits, child)):
                found[child] = 0
        return found


class Cut(NamedTuple):
    """A consistent cut of a table at a point in time: each group's log position, and the transactions to commit."""

    upto: dict[str, int]
    """By group: the last position that counts; 0, or absent, for a group that was born later."""
    carried: tuple[Attempt, ...] = ()
    """Transactions that are carried out where they are in progress; all others are left out."""


@dataclass(slots=True)
class Hold:
    """The log positions between which a transaction is in progress on one item; ``ended`` is 0 until it ends."""

    attempt: Attempt
    begun: int
    ended: int = 0
    committed: bool = False
    begun_ms: int = 0
    """0 if it began before the log that was read."""


class Trail:
    """The transaction intents and commits in one group's log around the point in time to be restored."""

    def __init__(self, group: str) -> None:
        self.group = group
        self.upto = 0
        """Where the moment cuts it."""
        self.lost_ms = 0
        """The time of the image at which it begins, if the archive lacks the log before that."""
        self.holds: list[Hold] = []
        self._open: dict[bytes, Hold] = {}

    def inherit(self, parent: Trail, keys: Range) -> None:
        """Take over the transactions that were in progress in this key range when the parent group split."""
        for item, hold in parent._open.items():
            if keys.holds(item):
                self._begin(item, hold.attempt, 0, hold.begun_ms)

    def entry(self, slot: int, writes: Iterable[tuple[bytes, bytes | None]], wall_ms: int = 0) -> None:
        """Track transactions in a log entry or snapshot. A commit writes the item just before deleting its intent."""
        written: dict[bytes, bytes | None] = {}
        for key, value in writes:
            if not key.startswith(TXN):
                if key in self._open:
                    written[key] = value
                continue
            item = rest(key)
            hold = self._open.pop(item, None)
            if hold is not None:
                hold.ended = slot
                if item in written:
                    image = written.pop(item)
                    hold.committed = image is None or image_stamp(image) == hold.attempt[1]
            if value is not None and not item.startswith(SIDE):
                pending = unpack_pending(value)
                self._begin(item, (pending.id, pending.stamp), slot, wall_ms)

    def _begin(self, item: bytes, attempt: Attempt, slot: int, wall_ms: int) -> None:
        self._open[item] = hold = Hold(attempt, slot, begun_ms=wall_ms)
        self.holds.append(hold)


def close(family: Family, trails: Sequence[Trail]) -> Cut:
    """Advance the groups' log positions to the earliest cut that includes each transaction fully or not at all."""
    upto = {trail.group: trail.upto for trail in trails}
    while True:
        for group in [group for group, slot in upto.items() if slot]:
            upto |= {split.parent.group: split.slot for split in ancestry(family.splits, group)}
        happened = {h.attempt for t in trails for h in t.holds if h.committed and h.ended <= upto[t.group]}
        late = [
            (t.group, h.begun) for t in trails for h in t.holds if h.attempt in happened and h.begun > upto[t.group]
        ]
        if not late:
            return Cut(upto, tuple(attempt for attempt in in_progress(trails, upto) if attempt in happened))
        for group, slot in late:
            upto[group] = max(upto[group], slot)


def in_progress(trails: Sequence[Trail], upto: Mapping[str, int]) -> list[Attempt]:
    """The transactions that hold an item at these positions."""
    spanning = (h for t in trails for h in t.holds if h.begun <= upto[t.group] and not 0 < h.ended <= upto[t.group])
    return sorted({hold.attempt for hold in spanning})


def hidden_commits(trails: Sequence[Trail], cut: Cut, skew_ms: int) -> list[str]:
    """The groups whose lost log may contain the commit of a transaction that the cut leaves out elsewhere."""
    left_out = set(in_progress(trails, cut.upto)) - set(cut.carried)
    holds = [hold for trail in trails for hold in trail.holds if hold.attempt in left_out]
    left_out -= {hold.attempt for hold in holds if hold.ended and not hold.committed}

    def hides(trail: Trail) -> bool:
        unseen = left_out - {hold.attempt for hold in trail.holds}
        return any(hold.attempt in unseen and hold.begun_ms <= trail.lost_ms + skew_ms for hold in holds)

    return [trail.group for trail in trails if trail.lost_ms and hides(trail)]
