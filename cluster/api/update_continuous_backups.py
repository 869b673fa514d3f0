"""UpdateContinuousBackups: switch point-in-time recovery on or off, or change how far back it reaches."""

from __future__ import annotations

from typing import Any

from cluster.api import describe_continuous_backups
from cluster.api.fields import TABLE_NAME, Field, FieldTable, check_control_name
from cluster.api.operation import CompositeOperation, Services
from cluster.core.backups.records import DAYS_MAX
from cluster.core.errors import invalid

FIELDS = FieldTable(
    TABLE_NAME,
    Field(
        "PointInTimeRecoverySpecification",
        "struct",
        required=True,
        members=(
            Field("PointInTimeRecoveryEnabled", "bool", required=True),
            Field("RecoveryPeriodInDays", "int", value=(1, DAYS_MAX)),
        ),
    ),
)


def check_request(body: dict[str, Any]) -> dict[str, Any]:
    """Validate an UpdateContinuousBackups request and return ``{"name", "enabled", "days"}``."""
    check_control_name(body, FIELDS)
    FIELDS.check(body)
    wanted = body["PointInTimeRecoverySpecification"]
    enabled, days = wanted["PointInTimeRecoveryEnabled"], wanted.get("RecoveryPeriodInDays")
    if days is not None and not enabled:
        raise invalid("Invalid Request: Cannot specify RecoveryPeriodInDays when disabling point-in-time recovery.")
    return {"name": body["TableName"], "enabled": enabled, "days": days}


async def plan(request: dict[str, Any], services: Services) -> bytes:
    """Update point-in-time recovery. If it stays off, send no update, so that an older control plane can answer."""
    answer = await services.control("DescribeContinuousBackups", request)
    if request["enabled"] or "days" in answer:
        answer = await services.control("UpdateContinuousBackups", request)
    return describe_continuous_backups.respond(answer)


OPERATION = CompositeOperation("UpdateContinuousBackups", check_request, plan)
