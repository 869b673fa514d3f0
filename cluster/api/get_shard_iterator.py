"""GetShardIterator: a place in a shard to read from."""

from __future__ import annotations

import math
from typing import Any, NamedTuple

from cluster.api import streams
from cluster.api.fields import Field, FieldTable
from cluster.api.operation import CompositeOperation, Services
from cluster.api.streams import Cursor, StreamName
from cluster.core.errors import invalid
from cluster.core.streams.shards import position_of
from cluster.wire.json import encode

BY_NUMBER = ("AT_SEQUENCE_NUMBER", "AFTER_SEQUENCE_NUMBER")

FIELDS = FieldTable(
    streams.STREAM_ARN,
    streams.SHARD_ID._replace(required=True),
    Field("ShardIteratorType", "str", required=True, enum=("TRIM_HORIZON", "LATEST", *BY_NUMBER, "AT_TIMESTAMP")),
    Field("SequenceNumber", "str", length=(21, 40)),
    Field("Timestamp", "time"),
)


class IteratorRequest(NamedTuple):
    """A validated GetShardIterator request."""

    stream: StreamName
    shard: str
    kind: str
    number: str
    timestamp: float


def check_request(body: dict[str, Any]) -> IteratorRequest:
    """Validate a GetShardIterator request: it must have the member that its iterator type needs, and no other's."""
    FIELDS.check(body)
    kind = body["ShardIteratorType"]
    for member, needed in (("SequenceNumber", kind in BY_NUMBER), ("Timestamp", kind == "AT_TIMESTAMP")):
        if needed != (body.get(member) is not None):
            raise invalid(f"{member} must {'' if needed else 'not '}be specified when ShardIteratorType is {kind}")
    stream = streams.read_arn(body["StreamArn"])
    return IteratorRequest(stream, body["ShardId"], kind, body.get("SequenceNumber") or "", body.get("Timestamp") or 0)


async def plan(request: IteratorRequest, services: Services) -> bytes:
    """Create a shard iterator. Only LATEST and sequence numbers read the log; the first GetRecords resolves others."""
    if request.timestamp > services.wall():
        raise invalid("Timestamp must not be in the future")
    shards = services.shards()
    found = await shards.find(request.stream, streams.shard_number(request.stream.id, request.shard))
    shard = found.shard
    where = request.stream, shard.number, shard.group
    if request.kind == "LATEST":
        cursor = Cursor(*where, *await shards.end(request.stream, found))
    elif request.kind in BY_NUMBER:
        position = position_of(shard, request.number)
        if position is None:
            raise invalid(f"Invalid SequenceNumber for the shard {request.shard}: {request.number}")
        cursor = Cursor(*where, *(position if request.kind == "AT_SEQUENCE_NUMBER" else position.following))
        await shards.read(cursor, 1)  # raises where that is trimmed
    else:
        # Records show their time in whole seconds, rounded down.
        cursor = Cursor(*where, shard.first, 0, since_ms=max(1, math.ceil(request.timestamp) * 1000))
    return encode({"ShardIterator": streams.iterator_of(cursor, services.wall())})


OPERATION = CompositeOperation("GetShardIterator", check_request, plan)
