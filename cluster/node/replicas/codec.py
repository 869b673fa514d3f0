"""Serializes the log records and messages of replication groups as tagged msgpack arrays."""

from __future__ import annotations

from typing import Any

import msgspec

from cluster.core.paxos.configuration import Configuration
from cluster.core.paxos.messages import KINDS, RECORDS, Accepted, Entry, Message, Record
from cluster.store.batch import HARD_STATE

STATEMENT, RECORD, DESTROYED = 0, 1, 2
"""Kinds of body in the write-ahead log. A statement restores a replica by itself; records before it are void."""

TOMBSTONE = msgspec.msgpack.encode((DESTROYED, None, 0))

encode = msgspec.msgpack.Encoder().encode

_message_tags: dict[type, int] = {kind: tag for tag, kind in enumerate(KINDS)}
_message_decoders: list[msgspec.msgpack.Decoder[Any]] = [msgspec.msgpack.Decoder(kind) for kind in KINDS]
_record_tags: dict[type, int] = {kind: tag for tag, kind in enumerate(RECORDS)}
_record_decoders: list[msgspec.msgpack.Decoder[Any]] = [msgspec.msgpack.Decoder(kind) for kind in RECORDS]


class ReplicaSpec(msgspec.Struct, frozen=True, array_like=True):
    """A replica's immutable identity: its group, key range and id, and the group's initial configuration.

    ``initial`` is the group's first configuration, or None for a replica that joins a group under way."""

    group: str
    table: str
    start: bytes
    end: bytes
    replica: int
    initial: Configuration | None

    def holds(self, key: bytes) -> bool:
        return self.start <= key and (not self.end or key < self.end)


class Statement(msgspec.Struct, frozen=True, array_like=True):
    """A replica's full state in the write-ahead log: its spec and the records that restore its Paxos state."""

    spec: ReplicaSpec
    records: list[tuple[int, msgspec.Raw]]


Parcel = tuple[str, int, int, int, msgspec.Raw]
"""``(group, to replica, from replica, tag, message)``."""

parcels = msgspec.msgpack.Decoder(list[Parcel])
_body = msgspec.msgpack.Decoder(tuple[int, msgspec.Raw, int])
_accepted = msgspec.msgpack.Decoder(tuple[int, Accepted, int])
_statement = msgspec.msgpack.Decoder(Statement)


def tag_of(message: Message) -> int:
    return _message_tags[type(message)]


def decode_message(tag: int, body: msgspec.Raw) -> Any:
    """Decode a Paxos message. Raises ``msgspec.MsgspecError`` for malformed input."""
    if not 0 <= tag < len(KINDS):
        raise msgspec.ValidationError(f"no message has tag {tag}")
    return _message_decoders[tag].decode(body)


def encode_record(record: Record) -> bytes:
    """Encode one Paxos record for the write-ahead log."""
    return encode((RECORD, record, _record_tags[type(record)]))


def encode_statement(spec: ReplicaSpec, records: list[Record]) -> bytes:
    """Encode a replica's spec and full Paxos state as one record of the write-ahead log."""
    return encode((STATEMENT, (spec, [(_record_tags[type(record)], record) for record in records]), 0))


def slot_of(record: Record) -> int:
    return record.entry.slot if isinstance(record, Accepted) else HARD_STATE


def restatement(spec: ReplicaSpec, records: list[Record]) -> list[tuple[int, bytes]]:
    """The same as (slot, body) pairs. Each entry has a record of its own, so that it can be read by itself later."""
    base, *others = records
    stated = [(HARD_STATE, encode_statement(spec, [base]))]
    return stated + [(slot_of(record), encode_record(record)) for record in others]


def decode_entry(body: bytes) -> Entry:
    return _accepted.decode(body)[1].entry


def decode_history(bodies: list[bytes]) -> tuple[ReplicaSpec, list[Record]] | None:
    """Decode a replica's spec and records from log bodies, oldest first; None if destroyed or without a spec."""
    spec: ReplicaSpec | None = None
    records: list[Record] = []
    for body in bodies:
        kind, raw, tag = _body.decode(body)
        if kind == STATEMENT:
            statement = _statement.decode(raw)
            spec = statement.spec
            records = [_record_decoders[t].decode(r) for t, r in statement.records]
        elif kind == DESTROYED:
            spec, records = None, []
        elif spec is not None:
            records.append(_record_decoders[tag].decode(raw))
    return (spec, records) if spec is not None else None
