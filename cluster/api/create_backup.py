"""CreateBackup: a full copy of a table as it is now, made from the archived log."""

from __future__ import annotations

from typing import Any

from cluster.api.fields import TABLE_NAME, Field, FieldTable, check_control_name
from cluster.api.members import TABLE_NAME_PATTERN
from cluster.api.operation import ControlOperation
from cluster.wire.json import encode

FIELDS = FieldTable(TABLE_NAME, Field("BackupName", "str", required=True, pattern=TABLE_NAME_PATTERN, length=(3, 255)))


def check_request(body: dict[str, Any]) -> dict[str, Any]:
    """Validate a CreateBackup request and return ``{"name", "backup"}``."""
    check_control_name(body, FIELDS)
    FIELDS.check(body)
    return {"name": body["TableName"], "backup": body["BackupName"]}


OPERATION = ControlOperation("CreateBackup", check_request, encode)
