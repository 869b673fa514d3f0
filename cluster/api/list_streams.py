"""ListStreams: the streams of an account or of one table, those disabled within the last day included."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from cluster.api import streams
from cluster.api.fields import Field, FieldTable
from cluster.api.members import TABLE_NAME_PATTERN
from cluster.api.operation import ControlOperation
from cluster.api.tables import own_name
from cluster.core.streams.shards import Stream
from cluster.wire.json import encode

PAGE_MAX = 100

FIELDS = FieldTable(
    Field("TableName", "str", pattern=TABLE_NAME_PATTERN, length=(3, 255), table=True),
    streams.LIMIT._replace(value=(1, PAGE_MAX)),
    streams.STREAM_ARN._replace(name="ExclusiveStartStreamArn", required=False),
)


def check_request(body: dict[str, Any]) -> dict[str, Any]:
    """Validate a ListStreams request and return ``{"after", "limit"}``, plus ``"name"`` if it names a table."""
    FIELDS.check(body)
    if after := body.get("ExclusiveStartStreamArn") or "":
        streams.read_arn(after)
    request = {"after": after, "limit": body.get("Limit") or PAGE_MAX}
    return {**request, "name": body["TableName"]} if body.get("TableName") else request


def page(found: Iterable[Stream], request: dict[str, Any]) -> dict[str, Any]:
    """Build the ListStreams response: the requested page of all matching streams."""
    later = sorted((stream for stream in found if stream.arn > request["after"]), key=lambda stream: stream.arn)
    shown = [
        {"StreamArn": stream.arn, "TableName": own_name(stream.table), "StreamLabel": streams.label_of(stream.id)}
        for stream in later[: request["limit"]]
    ]
    more = {"LastEvaluatedStreamArn": shown[-1]["StreamArn"]} if len(shown) < len(later) else {}
    return {"Streams": shown, **more}


OPERATION = ControlOperation("ListStreams", check_request, encode)
