"""UpdateTimeToLive: set the attribute that holds an item's expiry time, or disable expiry."""

from __future__ import annotations

from typing import Any

from cluster.api.fields import TABLE_NAME, Field, FieldTable, check_control_name
from cluster.api.operation import ControlOperation
from cluster.wire.json import encode

FIELDS = FieldTable(
    TABLE_NAME,
    Field(
        "TimeToLiveSpecification",
        "struct",
        required=True,
        members=(
            Field("AttributeName", "str", required=True, length=(1, 255)),
            Field("Enabled", "bool", required=True),
        ),
    ),
)


def check_request(body: dict[str, Any]) -> dict[str, Any]:
    """Validate an UpdateTimeToLive request and return ``{"name", "attribute", "enabled"}``."""
    check_control_name(body, FIELDS)
    FIELDS.check(body)
    wanted = body["TimeToLiveSpecification"]
    return {"name": body["TableName"], "attribute": wanted["AttributeName"], "enabled": wanted["Enabled"]}


def respond(answer: dict[str, Any]) -> bytes:
    """Encode the UpdateTimeToLive response from the control plane's ``{"attribute", "enabled"}``."""
    specification = {"Enabled": answer["enabled"], "AttributeName": answer["attribute"]}
    return encode({"TimeToLiveSpecification": specification})


OPERATION = ControlOperation("UpdateTimeToLive", check_request, respond)
