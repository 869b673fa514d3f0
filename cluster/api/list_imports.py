"""ListImports: an account's imports of the last 90 days, the newest first."""

from __future__ import annotations

from typing import Any

from cluster.api import transfers
from cluster.api.fields import Field, FieldTable
from cluster.api.operation import ControlOperation

FIELDS = FieldTable(
    transfers.TABLE_ARN,
    Field("PageSize", "int", value=(1, transfers.PAGE_MAX)),
    Field("NextToken", "str", pattern="([0-9a-f]{16})+", length=(112, 1024)),
)
SUMMARY = ("ImportArn", "ImportStatus", "TableArn", "S3BucketSource", "InputFormat", "StartTime", "EndTime")


def check_request(body: dict[str, Any]) -> dict[str, Any]:
    """Validate a ListImports request and parse it with :func:`cluster.api.transfers.read_list`."""
    FIELDS.check(body)
    return transfers.read_list(body, "PageSize")


def respond(answer: dict[str, Any]) -> bytes:
    return transfers.respond_list(answer, "ImportSummaryList", SUMMARY)


OPERATION = ControlOperation("ListImports", check_request, respond)
