"""DescribeStream: a stream's state and its shards with their lineage, up to 100 a page."""

from __future__ import annotations

from typing import Any

from cluster.api import streams
from cluster.api.fields import Field, FieldTable
from cluster.api.operation import ControlOperation
from cluster.api.tables import own_name
from cluster.core.errors import invalid
from cluster.core.streams.records import Position
from cluster.core.streams.shards import Shard, Stream, sequence_number
from cluster.wire.json import encode

PAGE_MAX = 100

FIELDS = FieldTable(
    streams.STREAM_ARN,
    streams.LIMIT,
    streams.SHARD_ID._replace(name="ExclusiveStartShardId"),
    Field("ShardFilter", "struct", members=(Field("Type", "str", enum=("CHILD_SHARDS",)), streams.SHARD_ID)),
)


def check_request(body: dict[str, Any]) -> dict[str, Any]:
    """Parse DescribeStream into the stream, ``after``, ``limit`` and ``parent`` (if set, list only its children)."""
    FIELDS.check(body)
    wanted = body.get("ShardFilter")
    if wanted is not None and not (wanted.get("Type") and wanted.get("ShardId")):
        raise invalid("One or more parameter values were invalid: ShardFilter needs both Type and ShardId")
    return {
        **streams.read_arn(body["StreamArn"]).request,
        "after": body.get("ExclusiveStartShardId") or "",
        "limit": min(body.get("Limit") or PAGE_MAX, PAGE_MAX),
        "parent": wanted["ShardId"] if wanted is not None else "",
    }


def describe(stream: Stream, request: dict[str, Any]) -> dict[str, Any]:
    """Build the DescribeStream response: the stream's description with one page of its shards."""
    shards = [_shard(stream, shard) for shard in stream.shards]
    shards = [shard for shard in shards if shard["ShardId"] > request["after"]]
    if request["parent"]:
        shards = [shard for shard in shards if shard.get("ParentShardId") == request["parent"]]
    shown = shards[: request["limit"]]
    roles = (stream.key.hash, "HASH"), (stream.key.sort, "RANGE")
    description = {
        "StreamArn": stream.arn,
        "StreamLabel": streams.label_of(stream.id),
        "StreamStatus": stream.status,
        "StreamViewType": stream.view,
        "CreationRequestDateTime": stream.id / 1000,
        "TableName": own_name(stream.table),
        "KeySchema": [{"AttributeName": part.name, "KeyType": role} for part, role in roles if part is not None],
        "Shards": shown,
    }
    if len(shown) < len(shards):
        description["LastEvaluatedShardId"] = shown[-1]["ShardId"]
    return {"StreamDescription": description}


def _shard(stream: Stream, shard: Shard) -> dict[str, Any]:
    numbers = {"StartingSequenceNumber": sequence_number(shard.number, Position(shard.first))}
    if shard.last is not None:
        numbers["EndingSequenceNumber"] = sequence_number(shard.number, Position(max(shard.first, shard.last + 1)))
    shown = {"ShardId": streams.shard_id(stream.id, shard.number), "SequenceNumberRange": numbers}
    return shown if shard.parent is None else {**shown, "ParentShardId": streams.shard_id(stream.id, shard.parent)}


OPERATION = ControlOperation("DescribeStream", check_request, encode)
