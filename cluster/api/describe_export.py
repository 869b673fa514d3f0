"""DescribeExport: an export of the last 90 days."""

from __future__ import annotations

from typing import Any

from cluster.api import backups
from cluster.api.fields import FieldTable
from cluster.api.operation import ControlOperation
from cluster.core.backups.records import EXPORT
from cluster.wire.json import encode

FIELDS = FieldTable(backups.BACKUP_ARN._replace(name="ExportArn"))


def check_request(body: dict[str, Any]) -> dict[str, Any]:
    """Validate a DescribeExport request and return ``{"name", "job", "arn"}``."""
    FIELDS.check(body)
    return backups.read_arn(body["ExportArn"], EXPORT)


OPERATION = ControlOperation("DescribeExport", check_request, encode)
