"""DescribeImport: an import of the last 90 days."""

from __future__ import annotations

from typing import Any

from cluster.api import backups
from cluster.api.fields import FieldTable
from cluster.api.operation import ControlOperation
from cluster.core.backups.records import IMPORT
from cluster.wire.json import encode

FIELDS = FieldTable(backups.BACKUP_ARN._replace(name="ImportArn"))


def check_request(body: dict[str, Any]) -> dict[str, Any]:
    """Validate a DescribeImport request and return ``{"name", "job", "arn"}``."""
    FIELDS.check(body)
    return backups.read_arn(body["ImportArn"], IMPORT)


OPERATION = ControlOperation("DescribeImport", check_request, encode)
