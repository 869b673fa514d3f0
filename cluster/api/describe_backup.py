"""DescribeBackup: a backup, and the table as it was defined then."""

from __future__ import annotations

from typing import Any

from cluster.api import backups
from cluster.api.fields import FieldTable
from cluster.api.operation import ControlOperation
from cluster.core.backups.records import BACKUP
from cluster.wire.json import encode

FIELDS = FieldTable(backups.BACKUP_ARN)


def check_request(body: dict[str, Any]) -> dict[str, Any]:
    """Validate a DescribeBackup request and return ``{"name", "job", "arn"}``."""
    FIELDS.check(body)
    return backups.read_arn(body["BackupArn"], BACKUP)


OPERATION = ControlOperation("DescribeBackup", check_request, encode)
