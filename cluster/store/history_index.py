"""The files and records that say where decided entries are in the segments of the write-ahead log.

=================  =====================================================================================================
records of INDEX   in the log itself: a run that was kept, or that a group's earlier runs are void
``wal-N.index``    for a retired segment: the batches of each run in it
``wal-history``    the retired segments, and their runs without the batches
=================  =====================================================================================================

A file has a checksum over all its bytes and the store's id. None of this is needed for a vote.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from typing import Final, TypeVar

import google_crc32c
import msgspec

T = TypeVar("T")

STREAM_MARK: Final = "~"
"""Between the group's name and the replica's id, in the name of a log replica's records."""
INDEX: Final = "~history"
"""In place of a group's name. Earlier releases take it for a log replica that has never been stated."""
REWRITTEN: Final = "~rewritten"
"""After a group's name, for its entries that were copied out of an old segment."""
MANIFEST: Final = "wal-history"
INDEX_SUFFIX: Final = ".index"
RECORD_KIND: Final = 3
"""Beside those of :mod:`cluster.node.replicas.codec`, whose envelope the records have."""

Batches = list[tuple[int, int, int]]
"""The first slot, the offset and the length of each."""


class Run(msgspec.Struct, array_like=True):
    """Consecutive entries of a group in one segment."""

    first: int
    last: int
    size: int
    """Of the entries, roughly."""
    segment: int
    batches: Batches | None
    """None once the segment is retired."""


class Manifest(msgspec.Struct, array_like=True):
    floor: int = 0
    """The first batch after the retired segments."""
    sizes: dict[int, int] = {}
    """Of the retired segments, by number."""
    runs: dict[str, list[Run]] = {}


SegmentIndex = dict[str, list[Run]]

_encode = msgspec.msgpack.Encoder().encode
_record = msgspec.msgpack.Decoder(tuple[int, tuple[str, Run | None], int])


def held_bytes(runs: Mapping[str, list[Run]]) -> Counter[int]:
    """By segment: the size of log replicas' entries. They are never given up, since no B-tree here has those writes."""
    held: Counter[int] = Counter()
    for stream in runs:
        for run in runs[stream] if STREAM_MARK in stream else ():
            held[run.segment] += run.size
    return held


def index_name(segment: int) -> str:
    return f"wal-{segment:016x}{INDEX_SUFFIX}"


def encode_record(group: str, run: Run | None) -> bytes:
    return _encode((RECORD_KIND, (group, run), 0))


def decode_record(body: bytes) -> tuple[str, Run | None]:
    return _record.decode(body)[1]


def _checksum(store: int, body: bytes) -> bytes:
    check: int = google_crc32c.extend(store & 0xFFFFFFFF, body)
    return check.to_bytes(4, "little")


def encode_file(store: int, value: Manifest | SegmentIndex) -> bytes:
    body = _encode(value)
    return _checksum(store, body) + body


def decode_file(store: int, data: bytes | None, kind: type[T]) -> T | None:
    """None if the file is missing or damaged."""
    if data is None or len(data) <= 4 or data[:4] != _checksum(store, data[4:]):
        return None
    return msgspec.msgpack.decode(data[4:], type=kind)
