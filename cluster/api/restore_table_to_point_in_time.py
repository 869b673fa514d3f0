"""RestoreTableToPointInTime: a new table with the items that another had at a moment of its window."""

from __future__ import annotations

from typing import Any

from cluster.api import backups, create_table, restores
from cluster.api.fields import Field, FieldTable
from cluster.api.operation import ControlOperation
from cluster.core.errors import invalid

FIELDS = FieldTable(
    backups.ANY_TABLE._replace(name="SourceTableArn"),
    backups.ANY_TABLE._replace(name="SourceTableName", length=(3, 255)),
    restores.TARGET,
    Field("UseLatestRestorableTime", "bool"),
    Field("RestoreDateTime", "time"),
    *restores.OVERRIDES,
)


def check_request(body: dict[str, Any]) -> dict[str, Any]:
    """Validate a point-in-time restore; return ``{"name", "overrides", "source", "at"}`` (no time: the latest)."""
    FIELDS.check(body)
    arn, name, at = body.get("SourceTableArn"), body.get("SourceTableName"), body.get("RestoreDateTime")
    if arn is None and name is None:
        raise invalid("The parameter 'TableName' is required but was not present in the request")
    if arn is not None and name is not None:
        raise invalid("Invalid Request: Must provide exactly one of: sourceTableArn, sourceTableName")
    if at is None and not body.get("UseLatestRestorableTime"):
        raise invalid(
            "Invalid Request: Either one of RestoreDateTime or UseLatestRestorableTime must be specified, but not both"
        )
    if at is not None and body.get("UseLatestRestorableTime"):
        raise invalid(
            "Invalid Request: Both RestoreDateTime and UseLatestRestorableTime cannot be set for point-in-time restore "
            "request. Please specify either RestoreDateTime time or UseLatestRestorableTime"
        )
    return {**restores.read_target(body), "source": arn or name, "at": at}


OPERATION = ControlOperation("RestoreTableToPointInTime", check_request, create_table.respond)
