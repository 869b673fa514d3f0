"""UpdateTableReplicaAutoScaling: policies for the writes of a global table and its indexes, and each region's reads."""

from __future__ import annotations

from collections.abc import Collection
from functools import partial

from cluster.api.auto_scaling import SETTINGS, UPDATE, Json, checked, failed, plan
from cluster.api.fields import INDEX_NAME, TABLE_NAME, Field, FieldTable, check_control_name
from cluster.api.members import table_name
from cluster.api.operation import CompositeOperation
from cluster.api.update_table import is_on_demand
from cluster.core.errors import ApiError, invalid

Update = tuple[str, str, str]
"""The index, region and settings of a :class:`~cluster.core.regions.roster.Scaling`."""

_SOME = (1, 2**31 - 1)
_INDEX = INDEX_NAME._replace(required=True)
_WRITES = Field("ProvisionedWriteCapacityAutoScalingUpdate", "struct", members=SETTINGS)
_READS = _WRITES._replace(name="ReplicaProvisionedReadCapacityAutoScalingUpdate")
_INDEX_READS = _WRITES._replace(name="ProvisionedReadCapacityAutoScalingUpdate")


def _list_of(name: str, *members: Field) -> Field:
    return Field(name, "list", element=Field("member", "struct", members=members))


_INDEXES = _list_of("GlobalSecondaryIndexUpdates", _INDEX, _WRITES)._replace(length=_SOME)
_REPLICA_INDEXES = _list_of("ReplicaGlobalSecondaryIndexUpdates", _INDEX, _INDEX_READS)
_REGION = Field("RegionName", "str", required=True, length=_SOME)
FIELDS = FieldTable(
    TABLE_NAME, _INDEXES, _WRITES, _list_of("ReplicaUpdates", _REGION, _REPLICA_INDEXES, _READS)._replace(length=_SOME)
)


def check_request(body: Json) -> Json:
    """Validate an UpdateTableReplicaAutoScaling request and return ``{"name", "updates"}``."""
    check_control_name(body, FIELDS)
    FIELDS.check(body)
    name = table_name(body["TableName"])
    nothing = f"{failed(name)} because at least one update parameter must be specified"

    def updates_in(part: Json, region: str, own: Field, indexes: Field, of_index: Field) -> list[Update]:
        given = [("", part.get(own.name))]
        given += [(it["IndexName"], it.get(of_index.name)) for it in part.get(indexes.name) or () if it]
        kind = "Read" if region else "Write"
        return [(index, region, checked(name, it, kind)) for index, it in given if it is not None]

    updates = updates_in(body, "", _WRITES, _INDEXES, _WRITES)
    for replica in filter(None, body.get("ReplicaUpdates") or ()):
        region = replica["RegionName"]
        if any(region == earlier for _, earlier, _ in updates):
            raise invalid(f"{failed(name)} because the regions: ‘[{region}]’ were specified more than once.")
        if not (found := updates_in(replica, region, _READS, _REPLICA_INDEXES, _INDEX_READS)):
            raise invalid(f"{nothing} for region: ‘{region}’.")
        updates += found
    if not updates:
        raise invalid(f"{nothing}.")
    return {"name": body["TableName"], "updates": updates}


def check_against(update: Update, table: Json, regions: Collection[str]) -> None:
    """Reject an auto scaling update that names a missing replica or index, or would scale an on-demand table."""
    (index, region, settings), name, absent = update, table["TableName"], ""
    if region and region not in regions:
        absent = f"a replica does not exist in regions: ‘[{region}]’"
    elif index and all(it["IndexName"] != index for it in table.get("GlobalSecondaryIndexes") or ()):
        absent = f"the global secondary indexes with names: ‘[{index}]’ do not exist"
        if region:
            absent = f"a global secondary index with name: ‘{index}’ does not exist in region: ‘{region}’"
    if absent:
        raise ApiError("ResourceNotFoundException", f"{failed(name)} because {absent}.")
    if settings and is_on_demand(table):
        what = "ReplicaProvisionedRead" if region else "GlobalTableProvisionedWrite"
        replicas = ", ".join(repr(each.upper()) for each in sorted(regions))
        raise invalid(
            f"Failed to update global table with name ‘{name}‘. Replicas {replicas} BillingMode is PayPerRequest. You "
            "must convert table's BillingMode to PROVISIONED to set parameters: "
            f"'{what}CapacityAutoScalingSettingsUpdate'."
        )


OPERATION = CompositeOperation(UPDATE, check_request, partial(plan, UPDATE))
