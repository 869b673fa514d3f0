"""DescribeContinuousBackups: to which moments a table can be restored."""

from __future__ import annotations

from typing import Any

from cluster.api.fields import TABLE_NAME, FieldTable, check_control_name
from cluster.api.operation import ControlOperation
from cluster.wire.json import encode

FIELDS = FieldTable(TABLE_NAME)


def check_request(body: dict[str, Any]) -> dict[str, Any]:
    """Validate a DescribeContinuousBackups request and return ``{"name"}``."""
    check_control_name(body, FIELDS)
    FIELDS.check(body)
    return {"name": body["TableName"]}


def respond(answer: dict[str, Any]) -> bytes:
    """Encode continuous backup status from ``{"archived"}``, plus ``{"days", "earliest", "latest"}`` with PITR on."""
    recovery: dict[str, Any] = {"PointInTimeRecoveryStatus": "DISABLED"}
    if "days" in answer:
        recovery = {
            "PointInTimeRecoveryStatus": "ENABLED",
            "RecoveryPeriodInDays": answer["days"],
            "EarliestRestorableDateTime": answer["earliest"],
            "LatestRestorableDateTime": answer["latest"],
        }
    status = "ENABLED" if answer.get("archived") else "DISABLED"
    shown = {"ContinuousBackupsStatus": status, "PointInTimeRecoveryDescription": recovery}
    return encode({"ContinuousBackupsDescription": shown})


OPERATION = ControlOperation("DescribeContinuousBackups", check_request, respond)
