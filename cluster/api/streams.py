"""What the operations of the streams endpoint share: ARNs, shard ids, iterators, and a table's StreamSpecification."""

from __future__ import annotations

import re
import zlib
from base64 import b64decode, b64encode
from collections.abc import Mapping
from datetime import UTC, datetime, timedelta
from typing import Annotated, Any, NamedTuple, Protocol

import msgspec

from cluster.api.members import ARN, Field
from cluster.core.errors import ApiError, invalid
from cluster.core.keys import KeySchema
from cluster.core.streams.records import Position, StreamRecord
from cluster.core.streams.shards import Shard

DESCRIBE_SHARD = "DescribeShard"
"""What routers ask of the control plane about one shard: its bounds, and which nodes can read it."""

ITERATOR_LIFE_S = 15 * 60

STREAM_ARN = Field("StreamArn", "str", required=True, length=(37, 1024))
SHARD_ID = Field("ShardId", "str", length=(28, 65))
LIMIT = Field("Limit", "int", value=(1, 2**31 - 1))

_EPOCH = datetime.fromtimestamp(0, UTC)
_MS = timedelta(milliseconds=1)
_LABEL = "%Y-%m-%dT%H:%M:%S.%f"
_SHARD = re.compile(r"shardId-([0-9]{20})-([0-9a-f]{8})")

_Count = Annotated[int, msgspec.Meta(ge=0, le=2**62)]


class StreamName(NamedTuple):
    """A stream as a caller names it: by its table's ARN and its id."""

    table: str
    id: _Count

    @property
    def arn(self) -> str:
        return f"{self.table}/stream/{label_of(self.id)}"

    @property
    def request(self) -> dict[str, Any]:
        """The stream's identity as parameters of a control plane request."""
        return {"name": self.table, "stream": self.id, "arn": self.arn}


class Cursor(NamedTuple):
    """The stream position encoded in a shard iterator. The client holds all of it, so any router can continue from it.
    It grants no access: ownership of the table and group is checked on every use."""

    stream: StreamName
    shard: _Count
    group: str
    slot: _Count
    place: _Count
    since_ms: _Count = 0

    @property
    def position(self) -> Position:
        return Position(self.slot, self.place)


class ShardPlace(NamedTuple):
    """A stream shard with its table, key schema and nodes, as reported by the control plane."""

    table: str
    key: KeySchema
    shard: Shard
    nodes: list[str]


class RecordPage(NamedTuple):
    """A page of stream records read from a cursor, with the cursor for the next page."""

    key: KeySchema
    records: list[StreamRecord]
    next: Cursor | None
    """None at the end of a closed shard."""


class Shards(Protocol):
    """The router's interface for reading stream shards. Failures raise :class:`ApiError`."""

    async def find(self, stream: StreamName, shard: int) -> ShardPlace: ...

    async def end(self, stream: StreamName, place: ShardPlace) -> Position:
        """The position in a shard just after all acknowledged changes."""
        ...

    async def read(self, cursor: Cursor, limit: int) -> RecordPage: ...


def label_of(stream: int) -> str:
    """A stream's label: ``2026-03-01T12:00:00.123``."""
    return (_EPOCH + stream * _MS).strftime(_LABEL)[:-3]


def read_arn(arn: str) -> StreamName:
    """Parse a stream ARN into its table's ARN and the stream's id. Raises :class:`ApiError`."""
    table, found, label = arn.rpartition("/stream/")
    if not found or not ARN.fullmatch(table):
        raise invalid(f"Invalid StreamArn: {arn}")
    try:
        stream = StreamName(table, (datetime.strptime(label, _LABEL).replace(tzinfo=UTC) - _EPOCH) // _MS)
    except ValueError:
        raise stream_not_found(arn) from None
    if stream.arn != arn:  # another spelling would get past a policy that names the stream
        raise stream_not_found(arn)
    return stream


def stream_not_found(arn: str) -> ApiError:
    """The error for a stream that does not exist or was disabled more than a day ago."""
    return ApiError("ResourceNotFoundException", f"Requested resource not found: Stream: {arn} not found")


def shard_not_found() -> ApiError:
    """The error for a shard that does not exist in the stream or was closed more than a day ago."""
    return ApiError("ResourceNotFoundException", "Requested resource not found: Shard does not exist")


def shard_id(stream: int, shard: int) -> str:
    """Format a shard's public ``ShardId``; parents sort before their children."""
    return f"shardId-{stream:020}-{shard:08x}"


def shard_number(stream: int, given: str) -> int:
    """Parse a ``ShardId`` of this stream into the shard's number. Raises :class:`ApiError`."""
    found = _SHARD.fullmatch(given)
    if found is None or int(found[1]) != stream:
        raise shard_not_found()
    return int(found[2], 16)


def iterator_of(cursor: Cursor, now: float) -> str:
    """Encode a cursor as a shard iterator issued at ``now``."""
    body = msgspec.msgpack.encode((int(now), *cursor[1:]))
    return f"{cursor.stream.arn}|1|{b64encode(body + zlib.crc32(body).to_bytes(4, 'big')).decode()}"


def read_iterator(iterator: str) -> tuple[Cursor, int]:
    """Decode a shard iterator into its cursor and the time it was issued. Raises :class:`ApiError`."""
    arn, _, text = iterator.partition("|1|")
    try:
        data = b64decode(text, validate=True)
        if zlib.crc32(data[:-4]).to_bytes(4, "big") != data[-4:]:
            raise ValueError("it was cut or changed")
        given, *rest = msgspec.msgpack.decode(data[:-4], type=list)
        return msgspec.convert(((read_arn(arn), *rest), given), tuple[Cursor, int])
    except (ValueError, msgspec.MsgspecError, ApiError):
        raise invalid("Invalid ShardIterator") from None


def with_stream(description: Mapping[str, Any], wanted: Mapping[str, Any], now: float) -> dict[str, Any]:
    """A table's description after a StreamSpecification. The label and ARN of a disabled stream stay in it."""
    changed, name = dict(description), description["TableName"]
    if not wanted["StreamEnabled"]:
        if changed.pop("StreamSpecification", None) is None:
            raise invalid(f"Table has no stream to disable: TableName: {name}")
        return changed
    if "StreamSpecification" in changed:
        raise invalid(f"Table already has an enabled stream: TableName: {name}")
    earlier = read_arn(changed["LatestStreamArn"]).id if "LatestStreamArn" in changed else 0
    stream = StreamName(changed["TableArn"], max(int(now * 1000), earlier + 1))
    return changed | {
        "StreamSpecification": {"StreamEnabled": True, "StreamViewType": wanted["StreamViewType"]},
        "LatestStreamLabel": label_of(stream.id),
        "LatestStreamArn": stream.arn,
    }
