"""ListExports: an account's exports of the last 90 days, the newest first."""

from __future__ import annotations

from typing import Any

from cluster.api import transfers
from cluster.api.fields import Field, FieldTable
from cluster.api.operation import ControlOperation

FIELDS = FieldTable(
    transfers.TABLE_ARN, Field("MaxResults", "int", value=(1, transfers.PAGE_MAX)), Field("NextToken", "str")
)
SUMMARY = ("ExportArn", "ExportStatus", "ExportType")


def check_request(body: dict[str, Any]) -> dict[str, Any]:
    """Validate a ListExports request and parse it with :func:`cluster.api.transfers.read_list`."""
    FIELDS.check(body)
    return transfers.read_list(body, "MaxResults")


def respond(answer: dict[str, Any]) -> bytes:
    return transfers.respond_list(answer, "ExportSummaries", SUMMARY)


OPERATION = ControlOperation("ListExports", check_request, respond)
