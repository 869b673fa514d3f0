"""DescribeTimeToLive: the attribute that holds an item's expiry time, and whether expiry is enabled."""

from __future__ import annotations

from typing import Any

from cluster.api.fields import TABLE_NAME, FieldTable, check_control_name
from cluster.api.operation import ControlOperation
from cluster.core.errors import ApiError, invalid
from cluster.wire.json import encode

FIELDS = FieldTable(TABLE_NAME)


def check_request(body: dict[str, Any]) -> dict[str, Any]:
    """Validate a DescribeTimeToLive request and return ``{"name"}``."""
    check_control_name(body, FIELDS)
    FIELDS.check(body)
    return {"name": body["TableName"]}


def in_transition(status: str) -> ApiError:
    """The error for DescribeTimeToLive on a table that is being created or deleted."""
    return invalid(f"Cannot describe time to live while table is in {status} state: Current table state is {status}")


def respond(answer: dict[str, Any]) -> bytes:
    """Encode the DescribeTimeToLive response from the control plane's ``{"description"}``."""
    return encode({"TimeToLiveDescription": answer["description"]})


OPERATION = ControlOperation("DescribeTimeToLive", check_request, respond)
