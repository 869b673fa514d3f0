"""RestoreTableFromBackup: a new table with the items of a backup."""

from __future__ import annotations

from typing import Any

from cluster.api import backups, create_table, restores
from cluster.api.fields import FieldTable
from cluster.api.operation import ControlOperation
from cluster.core.backups.records import BACKUP

FIELDS = FieldTable(restores.TARGET, backups.BACKUP_ARN, *restores.OVERRIDES)


def check_request(body: dict[str, Any]) -> dict[str, Any]:
    """Validate a RestoreTableFromBackup request and return ``{"name", "overrides", "backup"}``."""
    FIELDS.check(body)
    return {**restores.read_target(body), "backup": backups.read_arn(body["BackupArn"], BACKUP)}


OPERATION = ControlOperation("RestoreTableFromBackup", check_request, create_table.respond)
