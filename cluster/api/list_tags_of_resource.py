"""ListTagsOfResource: a table's tags, all of them in one page, since a table has at most 50."""

from __future__ import annotations

from typing import Any

from cluster.api import tags
from cluster.api.fields import Field, FieldTable
from cluster.api.operation import ControlOperation
from cluster.core.errors import invalid
from cluster.wire.json import encode

FIELDS = FieldTable(tags.ARN, Field("NextToken", "str"))


def check_request(body: dict[str, Any]) -> dict[str, Any]:
    """Validate a ListTagsOfResource request and return ``{"name", "arn"}``."""
    tags.check_fields(FIELDS, body)
    tags.check_arn(body["ResourceArn"])
    if body.get("NextToken") is not None:
        raise invalid(f"Invalid NextToken: {body['NextToken']}")
    return {"name": body["ResourceArn"], "arn": body["ResourceArn"]}


def respond(answer: dict[str, Any]) -> bytes:
    """Encode the ListTagsOfResource response from the control plane's ``{"tags"}``."""
    return encode({"Tags": [{"Key": key, "Value": value} for key, value in answer["tags"].items()]})


OPERATION = ControlOperation("ListTagsOfResource", check_request, respond)
