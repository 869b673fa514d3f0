"""A stream as the catalog keeps it: a shard for each group that ever wrote it, and who descends from whom.

A shard is a stretch of one group's log. It stays open while leaders and members change, since the log is the same. It
closes when the group ends (by a split, or because the region came back from its archive) or the stream does. Children
have higher numbers than their parents, and a sequence number begins with its shard's, so the sequence numbers of an
item rise along the whole lineage.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from cluster.core.keys import KeySchema
from cluster.core.streams.records import RETENTION_S, Position

ENABLING, ENABLED, DISABLING, DISABLED = "ENABLING", "ENABLED", "DISABLING", "DISABLED"

_SHARDS_FROM = 10**7
_SLOTS = 10**14
PLACES = 10**6
"""The three parts of a sequence number. All numbers are equally long, so they sort as text, too."""


class Shard(NamedTuple):
    """A stream shard: slots ``first`` to ``last`` of a group's log; ``last`` is None while it is open."""

    number: int
    group: str
    first: int
    parent: int | None = None
    last: int | None = None
    closed_at: float = 0.0


class Stream(NamedTuple):
    """A stream's catalog record. It outlives its table by a day, so it copies the table details that describe it."""

    table: str
    """By the catalog's name."""
    id: int
    """When it was asked for, in milliseconds since the epoch."""
    arn: str
    view: str
    key: KeySchema
    status: str = ENABLING
    shards: tuple[Shard, ...] = ()
    ended_at: float = 0.0

    @property
    def name(self) -> str:
        return stream_name(self.table, self.id)

    def is_over(self, now: float) -> bool:
        """Whether the stream is disabled and all its records have passed the retention period."""
        return self.status == DISABLED and now - self.ended_at > RETENTION_S


class Descent(NamedTuple):
    """A group that succeeds ``parent`` in a stream's lineage; the parent's log ended at slot ``last``."""

    group: str
    parent: str
    last: int


def stream_name(table: str, stream: int) -> str:
    """The key under which the catalog stores a stream."""
    return f"{table}/{stream}"


def followed(shards: Sequence[Shard], descents: Iterable[Descent], now: float) -> tuple[Shard, ...]:
    """Update a stream's shards: add one for each new group, close its parent's, and drop those closed over a day ago.
    Parents come before their children in ``descents``."""
    by_group = {shard.group: shard for shard in shards}
    number = max((shard.number for shard in shards), default=0)
    for group, source, last in descents:
        parent = by_group.get(source)
        if parent is None or group in by_group:
            continue
        if parent.last is None:
            by_group[source] = parent._replace(last=last, closed_at=now)
        number += 1
        by_group[group] = Shard(number, group, 1, parent.number)
    return tuple(shard for shard in by_group.values() if shard.last is None or now - shard.closed_at <= RETENTION_S)


def sequence_number(shard: int, position: Position) -> str:
    """Encode a stream record's shard and log position as the sequence number that clients see."""
    return str(((_SHARDS_FROM + shard) * _SLOTS + position.slot) * PLACES + position.place)


def position_of(shard: Shard, number: str) -> Position | None:
    """Decode a stream sequence number into a log position; None if it does not belong to this shard."""
    if not (number.isascii() and number.isdigit()):
        return None
    rest, place = divmod(int(number), PLACES)
    owner, slot = divmod(rest, _SLOTS)
    inside = shard.first <= slot and (shard.last is None or slot <= shard.last + 1)
    return Position(slot, place) if inside and owner == _SHARDS_FROM + shard.number else None
