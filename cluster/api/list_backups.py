"""ListBackups: an account's backups, the oldest first; those of deleted tables, too."""

from __future__ import annotations

from typing import Any

from cluster.api import backups
from cluster.api.fields import Field, FieldTable
from cluster.api.index_schemas import WRONG
from cluster.api.operation import ControlOperation
from cluster.core.backups.records import BACKUP
from cluster.core.errors import invalid
from cluster.wire.json import encode

PAGE_MAX = 100
FIELDS = FieldTable(
    backups.ANY_TABLE,
    Field("Limit", "int", value=(1, PAGE_MAX)),
    Field("TimeRangeLowerBound", "time"),
    Field("TimeRangeUpperBound", "time"),
    backups.BACKUP_ARN._replace(name="ExclusiveStartBackupArn", required=False),
    Field("BackupType", "str", enum=("USER", "SYSTEM", "AWS_BACKUP", "ALL")),
)


def check_request(body: dict[str, Any]) -> dict[str, Any]:
    """Validate ListBackups and return ``{"limit", "after", "type", "from", "to"}``, plus any table's ``"name"``."""
    FIELDS.check(body)
    lower, upper = body.get("TimeRangeLowerBound"), body.get("TimeRangeUpperBound")
    if lower is not None and upper is not None and lower > upper:
        raise invalid(f"{WRONG}Time range lower bound must be less than or equal to upper bound")
    start = body.get("ExclusiveStartBackupArn")
    return {
        "limit": body.get("Limit") or PAGE_MAX,
        "after": backups.read_arn(start, BACKUP)["job"] if start else "",
        "type": body.get("BackupType") or "USER",
        "from": lower,
        "to": upper,
        **({"name": body["TableName"]} if body.get("TableName") else {}),
    }


OPERATION = ControlOperation("ListBackups", check_request, encode)
