"""GetRecords: the next records of a shard, up to 1,000 or 1 MB. It takes none of the table's capacity."""

from __future__ import annotations

from hashlib import blake2b
from typing import Any, NamedTuple

import msgspec

from cluster.api import streams
from cluster.api.fields import Field, FieldTable
from cluster.api.operation import CompositeOperation, Services
from cluster.api.streams import Cursor
from cluster.core.errors import ApiError
from cluster.core.items import image_body, image_size, item_size
from cluster.core.keys import KeySchema, decode_key
from cluster.core.streams.records import EXPIRY, PAGE_RECORDS, StreamRecord
from cluster.core.streams.shards import sequence_number
from cluster.wire.json import encode

FIELDS = FieldTable(
    Field("ShardIterator", "str", required=True, length=(1, 2048)),
    streams.LIMIT._replace(value=(1, PAGE_RECORDS)),
)

SERVICE = {"PrincipalId": "dynamodb.amazonaws.com", "Type": "Service"}


class RecordsRequest(NamedTuple):
    """A validated GetRecords request."""

    cursor: Cursor
    given_at: int
    limit: int


def check_request(body: dict[str, Any]) -> RecordsRequest:
    """Validate a GetRecords request and decode its shard iterator, rejecting a malformed one."""
    FIELDS.check(body)
    return RecordsRequest(*streams.read_iterator(body["ShardIterator"]), body.get("Limit") or PAGE_RECORDS)


async def plan(request: RecordsRequest, services: Services) -> bytes:
    """Execute GetRecords: return a page of stream records and, unless the shard has ended, the next iterator."""
    age_s = int(services.wall()) - request.given_at
    if age_s > streams.ITERATOR_LIFE_S:
        raise ApiError(
            "ExpiredIteratorException",
            f"Iterator expired. It was created {age_s} seconds ago, and is valid for {streams.ITERATOR_LIFE_S}.",
        )
    found = await services.shards().read(request.cursor, request.limit)
    body: dict[str, Any] = {"Records": [_shown(record, request.cursor, found.key) for record in found.records]}
    if found.next is not None:
        body["NextShardIterator"] = streams.iterator_of(found.next, services.wall())
    return encode(body)


def _shown(record: StreamRecord, cursor: Cursor, schema: KeySchema) -> dict[str, Any]:
    names = [part.name for part in schema if part is not None]
    keys = {name: {kind: value} for name, (kind, value) in zip(names, decode_key(record.key), strict=True)}
    images = {member: image for member, image in (("NewImage", record.new), ("OldImage", record.old)) if image}
    number = sequence_number(cursor.shard, record.position)
    shown = {
        "eventID": blake2b(f"{cursor.group}/{number}".encode(), digest_size=16).hexdigest(),
        "eventName": "INSERT" if record.old is None else "REMOVE" if record.new is None else "MODIFY",
        "eventVersion": "1.1",
        "eventSource": "aws:dynamodb",
        "awsRegion": cursor.stream.table.split(":")[3],
        "dynamodb": {
            "ApproximateCreationDateTime": record.wall_ms // 1000,
            "Keys": keys,
            **{member: msgspec.Raw(image_body(image)) for member, image in images.items()},
            "SequenceNumber": number,
            "SizeBytes": item_size(keys) + sum(map(image_size, images.values())),
            "StreamViewType": record.view,
        },
    }
    return {**shown, "userIdentity": SERVICE} if record.origin == EXPIRY else shown


OPERATION = CompositeOperation("GetRecords", check_request, plan)
