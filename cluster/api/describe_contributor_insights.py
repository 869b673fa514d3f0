"""DescribeContributorInsights: whether CloudWatch reports the busiest keys of a table or an index. There is no
CloudWatch here, so the truth is DISABLED."""

from __future__ import annotations

from typing import Any

from cluster.api import describe_table
from cluster.api.fields import INDEX_NAME, TABLE_NAME, FieldTable, check_control_name
from cluster.api.operation import CompositeOperation, Services
from cluster.api.tables import TableSchema, index_not_found
from cluster.wire.json import encode

FIELDS = FieldTable(TABLE_NAME, INDEX_NAME)


def check_request(body: dict[str, Any]) -> dict[str, Any]:
    """Validate DescribeContributorInsights and return ``{"name", "index"}``; ``index`` is None for the table."""
    check_control_name(body, FIELDS)
    FIELDS.check(body)
    return {"name": body["TableName"], "index": body.get("IndexName")}


async def plan(request: dict[str, Any], services: Services) -> bytes:
    """Check that the table and any named index exist, then report Contributor Insights as DISABLED."""
    index = request["index"]
    answer = await services.control(describe_table.OPERATION.name, {"name": request["name"]})
    name = answer["description"]["TableName"]
    shown = {"TableName": name, "ContributorInsightsStatus": "DISABLED"}
    if index is not None:
        if TableSchema.from_description(answer["description"]).index_named(index) is None:
            raise index_not_found(name, index)
        shown["IndexName"] = index
    return encode(shown)


OPERATION = CompositeOperation("DescribeContributorInsights", check_request, plan)
