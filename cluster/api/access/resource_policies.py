"""What the operations on resource policies share. A table has one policy for itself and its indexes, and one for its
stream."""

from __future__ import annotations

from typing import Any

from cluster.api import tags
from cluster.api.members import Field
from cluster.core.errors import ApiError, invalid

EXPORTED = "ResourcePolicies"
"""Where routers find them in a table's description, by what follows the table in the resource's ARN."""
NO_POLICY = "NO_POLICY"

ARN = tags.ARN._replace(required=True)
REVISION = Field("ExpectedRevisionId", "str", length=(1, 255))


def resource_of(body: dict[str, Any]) -> dict[str, Any]:
    """Parse the target of a resource policy request into ``{"name", "below", "arn", "expected"}``."""
    arn = body["ResourceArn"]
    front, slash, path = arn.partition("/")
    table, stream, label = path.partition("/stream/")
    tags.check_arn(front + slash + table)
    return {"name": f"{front}/{table}", "below": stream + label, "arn": arn, "expected": body.get("ExpectedRevisionId")}


def checked_policy(text: str) -> str:
    """Validate a resource policy document and return its text. Raises ``ValidationException``."""
    from cluster.core.access.conditions import MalformedPolicy  # most nodes never see a policy
    from cluster.core.access.policy import read_policy

    try:
        read_policy(text, of_resource=True)
    except MalformedPolicy as error:
        raise invalid(f"One or more parameter values were invalid: Invalid policy document: {error}") from None
    return text


def no_policy(what: str) -> ApiError:
    return ApiError("PolicyNotFoundException", f"Resource-based policy not found for the provided ResourceArn: {what}")
