"""What a log entry of kind DATA holds: resolved effects, never requests, so that applying one is deterministic.

``[kind, wall_ms, body]``: for :data:`WRITES` the body is ``[[key, image or nil], ...]``, all the writes that the leader
batched into one entry, in order; for :data:`BARRIER` it is empty: every replica digests its rows at that position;
for :data:`SHAPE` it is the one row that holds the group's new shape, which replicas also keep in memory;
:data:`TRANSACTIONS` is :data:`WRITES` with rows of :data:`cluster.core.side.TXN` among them, kept in memory likewise.
:data:`SPLIT` and :data:`BIRTH` end a group and begin its children (:mod:`cluster.core.splits.lineage`).
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

import msgspec

from cluster.core.paxos.messages import DATA, Entry
from cluster.core.shape import Shape
from cluster.core.splits.lineage import Split

WRITES, BARRIER, SHAPE, TRANSACTIONS = 0, 1, 2, 3
SPLIT, BIRTH = 4, 5
SEGMENT_END = 6
"""The barrier of backups and restores: it writes nothing, and nobody digests."""
ENDS_SEGMENT = (BARRIER, SPLIT, BIRTH, SEGMENT_END)
"""Kinds of entry with which an archived segment ends."""

Write = tuple[bytes, bytes | None]


class Payload(NamedTuple):
    """One entry's effects. ``wall_ms`` is the group's time (:mod:`cluster.node.replicas.group_time`)."""

    kind: int
    wall_ms: int
    writes: list[Write]
    notes: msgspec.Raw = msgspec.Raw()
    """Only of a table with a stream, and only its readers decode it: :class:`cluster.core.streams.records.Notes`."""


class Heading(NamedTuple):
    """A log entry's payload with only its kind and time decoded."""

    kind: int
    wall_ms: int
    rest: msgspec.Raw
    notes: msgspec.Raw = msgspec.Raw()


encode = msgspec.msgpack.Encoder().encode
decode = msgspec.msgpack.Decoder(Payload).decode
peek = msgspec.msgpack.Decoder(Heading).decode
"""Kind and time, at a fraction of what decoding the writes costs."""
decode_shape = msgspec.msgpack.Decoder(Shape).decode
decode_split = msgspec.msgpack.Decoder(Split).decode


def encode_shape(shape: Shape) -> bytes:
    return encode(shape.written)


def split_of(body: Payload) -> Split:
    """Decode the partition split described by a :data:`SPLIT` or :data:`BIRTH` log entry."""
    return decode_split(body.writes[0][1] or b"")


def birth_in(entries: Iterable[Entry]) -> Split | None:
    """The split that created a group, from its first data entry; None if it is no child or has no such entry yet."""
    first = next((entry.payload for entry in entries if entry.kind == DATA), None)
    return split_of(decode(first)) if first is not None and peek(first).kind == BIRTH else None
