"""The records of a stream, which are nothing but a view of the replicated log.

For a table with a stream, the leader adds a :class:`Note` to the entry for each write that changes an item. A record is
a note with the write that it points to, and is numbered by the entry's slot and the note's place in it. A decided slot
never changes, so every replica and the archive tell the same records under the same numbers: no failover can lose one
or tell one twice, and nobody keeps track of what was read.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from cluster.core.access.directory import Envelope
from cluster.core.expressions.values import equal
from cluster.core.items import Codec, image_body

RETENTION_S = 24 * 3600
PAGE_RECORDS = 1000
PAGE_BYTES = 1024 * 1024

WITH_OLD = ("OLD_IMAGE", "NEW_AND_OLD_IMAGES")
WITH_NEW = ("NEW_IMAGE", "NEW_AND_OLD_IMAGES")

UNSHOWN = b""
"""Stands for an image that the stream's view leaves out; None stands for no item."""

CLIENT, EXPIRY = "", "!expiry"
"""Origins of a change. Any other is the name of the region that it was replicated from."""


class Note(NamedTuple):
    """Stream metadata for one write in a log entry: the old item and the origin of the change."""

    write: int
    """Which of the entry's writes it is."""
    old: bytes | None
    origin: str


class Notes(NamedTuple):
    """The stream metadata of all item changes in one log entry, and the stream that it belongs to."""

    stream: int
    view: str
    notes: list[Note]
    envelope: Envelope | None = None
    """Of an encrypted table: its records outlive its groups, and their shape."""


class Position(NamedTuple):
    """Where a record stands in the log of its group."""

    slot: int
    place: int = 0

    @property
    def following(self) -> Position:
        return Position(self.slot, self.place + 1)


class StreamRecord(NamedTuple):
    """A stream record: one change of one item."""

    position: Position
    wall_ms: int
    view: str
    key: bytes
    old: bytes | None
    new: bytes | None
    origin: str


class Read(NamedTuple):
    """A router's request to a storage node for a page of stream records."""

    table: str
    group: str
    stream: int
    position: Position | None
    """None asks for no records, only for the end of the log."""
    limit: int = PAGE_RECORDS
    since_ms: int = 0
    """Entries are passed over until one is this young."""
    last: int | None = None
    """The last slot of a shard that is known to be closed."""


TRIMMED, LOST, ELSEWHERE = "trimmed", "lost", "elsewhere"
"""Why a node has not got the log that was asked for: it was let go of in due course; the archive has a hole there;
another replica has yet to archive it."""


class Page(NamedTuple):
    """A storage node's reply to a stream read: a page of records and the position to continue from."""

    records: list[StreamRecord]
    position: Position
    """Where to go on: after a ``gap``, the first position that the node has."""
    since_ms: int = 0
    gap: str = ""
    open: bool = False
    """Whether the group is known to go on writing this stream."""
    envelope: Envelope | None = None
    """With the key of the records' images, for as long as these are encrypted."""


def differ(before: bytes | None, after: bytes | None, codec: Codec) -> bool:
    """Whether a write changes its item. The order of attributes, and of the members of sets, is no change."""
    if before is None or after is None:
        return before is not after
    old, new = image_body(before), image_body(after)
    if len(old) != len(new):
        return True
    return old != new and not equal({"M": codec.decode(old)}, {"M": codec.decode(new)})


def shown(image: bytes | None, wanted: bool) -> bytes | None:
    """Return an item image if the stream's view type includes it, else a placeholder; None stays None."""
    return image if wanted or image is None else UNSHOWN


class Paging:
    """Builds a page of stream records. Feed it the log entries from its position on, in order."""

    def __init__(self, read: Read, position: Position) -> None:
        self._read = read
        self._bytes = 0
        self._envelope: Envelope | None = None
        self.records: list[StreamRecord] = []
        self.position = position
        self.since_ms = read.since_ms
        self.full = False

    def take(self, wall_ms: int, writes: Sequence[tuple[bytes, bytes | None]], noted: Notes | None) -> None:
        """Add the next log entry's stream records to the page. ``wall_ms`` is 0 if the entry has no time."""
        slot, first = self.position
        if wall_ms >= self.since_ms:
            self.since_ms = 0
        if noted is not None and noted.stream == self._read.stream and not self.since_ms:
            self._envelope = noted.envelope
            for place, note in enumerate(noted.notes[first:], start=first):
                key, image = writes[note.write]
                new = shown(image, noted.view in WITH_NEW)
                self.position = Position(slot, place)
                self._bytes += len(key) + len(note.old or b"") + len(new or b"")
                if len(self.records) >= self._read.limit or (self.records and self._bytes > PAGE_BYTES):
                    self.full = True
                    return
                self.records.append(StreamRecord(self.position, wall_ms, noted.view, key, note.old, new, note.origin))
        self.position = Position(slot + 1)

    def page(self) -> Page:
        return Page(self.records, self.position, self.since_ms, envelope=self._envelope)
