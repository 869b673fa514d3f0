"""Last writer wins: what a group of a global table keeps beside its items, and what regions send each other.

Each write gives its item a :class:`Version`, and a region takes from another only a version above its own. That is a
maximum, so deliveries may be lost, repeated or overtaken, and regions that have seen the same versions are equal. A
group's clock moves past every version that it takes, so a write beats whatever its region had, even on a wrong clock.

What is still to be sent is a mark on the item, made in the entry of its write, and not a place in the log. So a region
may be away for any time: the debt is at most one row an item, and goes with the item through splits and snapshots. A
version that came from one region is owed to the third, so that it gets there even if the first never returns.

=============  =====================================================================================
family         rows, by the item's key
=============  =====================================================================================
``VERSION``    the version of its last write; without an item, this is the tombstone
``DELETED``    finds tombstones: empty, or since when every region is known to have it
``owed(n)``    region ``n`` has not acknowledged the version
=============  =====================================================================================
"""

from __future__ import annotations

from typing import NamedTuple

from cluster.core.shape import RegionLink, StreamShape
from cluster.core.side import SIDE

REGIONS_MAX = 3

VERSION = SIDE + b"\x08"
DELETED = SIDE + b"\x09"
_OWED_FROM = 0x10

DELIVERY_LIFE_S = 6 * 3600
TOMBSTONE_GRACE_S = 24 * 3600
"""Once every region has a tombstone, only a delivery that is still under way can revive its item. Such a one is refused
for its age long before the tombstone goes, so the regions' clocks may be hours apart."""

Rows = list[tuple[bytes, bytes | None]]


class Version(NamedTuple):
    """An item's last-writer-wins version: the later time in microseconds wins, then the greater region name."""

    stamp: int
    region: str

    def pack(self) -> bytes:
        return self.stamp.to_bytes(8, "big") + self.region.encode()


class ItemUpdate(NamedTuple):
    """An item as one region has it; ``image`` is None for a tombstone."""

    key: bytes
    image: bytes | None
    version: Version


class UpdateBatch(NamedTuple):
    """Updates from one replica of a table for another. It is answered with the keys that need not be sent again."""

    table: str
    source: RegionLink
    target: RegionLink
    sent_at: float
    updates: list[ItemUpdate]


def owed(number: int) -> bytes:
    """The key prefix of the rows that mark items as pending replication to a region."""
    return SIDE + bytes((_OWED_FROM + number,))


def version_of(image: bytes | None, row: bytes | None) -> Version | None:
    """An item's version; None where nothing is known of it. One from before its table was global loses to any write."""
    if row is not None:
        return Version(int.from_bytes(row[:8], "big"), row[8:].decode())
    return Version(0, "") if image is not None else None


def wins(theirs: Version, ours: Version | None) -> bool:
    """Whether an update is to replace what a region has."""
    return ours is None or theirs > ours


def rows_of(update: ItemUpdate, owed_to: list[RegionLink]) -> Rows:
    """The system rows logged with a global table write: version, pending replication markers, deletion marker."""
    key = update.key
    marks: Rows = [(owed(link.number) + key, b"") for link in owed_to]
    return [(VERSION + key, update.version.pack()), *marks, *([(DELETED + key, b"")] if update.image is None else [])]


def is_expected(delivery: UpdateBatch, stream: StreamShape | None, now: float) -> bool:
    """Whether a cross-region update batch is addressed to this replica, from a known one, and not expired."""
    known = stream is not None and stream.own == delivery.target and delivery.source in stream.links
    return known and now - delivery.sent_at <= DELIVERY_LIFE_S


def swept(key: bytes, row: bytes, now: float, *, alive: bool, is_owed: bool) -> Rows:
    """The writes that garbage-collect a tombstone and its ``DELETED`` row; ``alive``: the item was rewritten."""
    if alive:
        return [(DELETED + key, None)]
    if is_owed:
        return []
    if not row:
        return [(DELETED + key, int(now).to_bytes(8, "big"))]
    over = now - int.from_bytes(row, "big") > TOMBSTONE_GRACE_S
    return [(DELETED + key, None), (VERSION + key, None)] if over else []
