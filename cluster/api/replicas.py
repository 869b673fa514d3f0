"""Global tables (version 2019.11.21) for callers: UpdateTable's ReplicaUpdates, and a description's Replicas."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from cluster.api.members import Field
from cluster.core.errors import ApiError, invalid
from cluster.core.regions import roster
from cluster.core.regions.roster import Replication

VERSION = "2019.11.21"
WRONG = "One or more parameter values were invalid: "
NO_ACTION = "There are no actions specified in the Replica Update Action of the request."

_REGION = Field("RegionName", "str", required=True)
_READS = Field("ReadCapacityUnits", "int", value=(1, 2**63 - 1), shape="Long")
_OVERRIDES = (
    Field("KMSMasterKeyId", "str"),
    Field("ProvisionedThroughputOverride", "struct", members=(_READS,)),
    Field("OnDemandThroughputOverride", "struct", members=(Field("MaxReadRequestUnits", "int", shape="Long"),)),
    Field("TableClassOverride", "str"),
    Field("GlobalSecondaryIndexes", "list"),
)
_ACTIONS = (
    Field("Create", "struct", members=(_REGION, *_OVERRIDES)),
    Field("Update", "struct", members=(_REGION, *_OVERRIDES)),
    Field("Delete", "struct", members=(_REGION,)),
)
FIELDS = (
    Field("ReplicaUpdates", "list", element=Field("member", "struct", members=_ACTIONS)),
    Field("MultiRegionConsistency", "str", enum=("EVENTUAL", "STRONG")),
)

_STATUS = {
    roster.ASKED: "CREATING",
    roster.COPYING: "CREATING",
    roster.ACTIVE: "ACTIVE",
    roster.LEAVING: "DELETING",
    roster.FAILED: "CREATION_FAILED",
}


def check_updates(body: Mapping[str, Any], *, alone: bool) -> dict[str, Any]:
    """Parse ``ReplicaUpdates`` into ``{"action", "region", "overrides"}``. ``alone``: nothing else is updated."""
    if not alone:
        raise invalid(f"{WRONG}Replica modification must be the only operation in the request")
    if body.get("MultiRegionConsistency") == "STRONG":
        raise invalid(f"{WRONG}MultiRegionConsistency STRONG is not supported by this database")
    updates = [update or {} for update in body["ReplicaUpdates"]]
    actions = [(field.name, update[field.name]) for update in updates for field in _ACTIONS if update.get(field.name)]
    kinds = {action for action, _ in actions}
    if len(actions) < len(updates):
        raise invalid(NO_ACTION)
    if len(kinds) > 1:
        raise invalid("Update table operation with more than one type of replica actions not allowed.")
    if len(actions) > 1 and kinds == {"Update"}:
        raise invalid(f"{WRONG}This database updates one replica at a time")
    if len(actions) > 1:
        raise invalid("Update table operation with more than one create or delete replica actions not allowed")
    ((action, wanted),) = actions
    overrides = {field.name: wanted[field.name] for field in _OVERRIDES if wanted.get(field.name)}
    # Tools list the indexes by name, which overrides nothing.
    if any(not isinstance(one, dict) or len(one) > 1 for one in overrides.pop("GlobalSecondaryIndexes", ())):
        raise invalid(f"{WRONG}Overrides for indexes are not supported: update the index in the replica's region")
    if action == "Update" and not overrides:
        raise invalid(NO_ACTION)
    return {"action": action, "region": wanted["RegionName"], "overrides": overrides if action != "Delete" else {}}


def already_there(table: str) -> ApiError:
    """The error for a region that already has a replica or a table of that name. The typo in it is DynamoDB's."""
    return invalid(
        f"Failed to create a the new replica of table with name: ‘{table}’ because one or more replicas already "
        "existed as tables."
    )


def no_replica(region: str) -> ApiError:
    """The error for a region without a replica. Tools match this wording to detect that a replica is gone."""
    return invalid(
        "Update global table operation failed because one or more replicas were not part of the global table. "
        f"Please retry the request without these replicas: [{region}]."
    )


def protected(table: str, region: str) -> ApiError:
    """The error for removing another region's replica that has deletion protection enabled."""
    return invalid(
        f"Cannot delete table {table} in region {region} because it has deletion protection enabled. "
        "Disable deletion protection first."
    )


def check_region(region: str, own: str, regions: list[str]) -> None:
    """Reject a replica region that is the local region or is not one of the cluster's regions."""
    if region == own:
        raise invalid(
            "Cannot add or delete the local region through ReplicaUpdates. "
            "Use CreateTable, DeleteTable, or UpdateTable as required."
        )
    if region not in regions:
        raise invalid(
            f"Region {region} is not supported. The latest version of global tables are only supported in the "
            f"following regions: [{', '.join(regions)}]"
        )


def overridden(overrides: Mapping[str, Any], units: Mapping[str, Any] | None) -> dict[str, Any]:
    """A replica's overrides as members of CreateTable or UpdateTable, for a table with these provisioned units."""
    members: dict[str, Any] = {}
    if "KMSMasterKeyId" in overrides:
        members["SSESpecification"] = {"Enabled": True, "SSEType": "KMS", "KMSMasterKeyId": overrides["KMSMasterKeyId"]}
    if "ProvisionedThroughputOverride" in overrides:
        if units is None:
            raise invalid(
                "Neither ReadCapacityUnits nor WriteCapacityUnits can be specified when BillingMode is PAY_PER_REQUEST"
            )
        members["ProvisionedThroughput"] = {
            **units,
            _READS.name: overrides["ProvisionedThroughputOverride"].get(_READS.name),
        }
    for name in ("OnDemandThroughput", "TableClass"):
        if f"{name}Override" in overrides:
            members[name] = overrides[f"{name}Override"]
    return members


def with_replicas(description: Mapping[str, Any], replication: Replication | None) -> dict[str, Any]:
    """A table's description with the replicas of the other regions, if it has any."""
    shown = {name: value for name, value in description.items() if name != "GlobalTableVersion"}
    if replication is None:
        return shown
    replicas = []
    for region, seat in sorted(replication.roster.seats.items()):
        if region != replication.region and seat.state != roster.GONE:
            arn = shown["TableArn"].replace(f":dynamodb:{replication.region}:", f":dynamodb:{region}:", 1)
            replicas.append({"RegionName": region, "ReplicaStatus": _STATUS[seat.state], "ReplicaArn": arn})
            if seat.state == roster.FAILED:
                replicas[-1]["ReplicaStatusDescription"] = "The region has a table of this name, or refused to make one"
    shown["TableStatus"] = replication.status(shown["TableStatus"])
    return shown | {"GlobalTableVersion": VERSION, "Replicas": replicas} if replicas else shown
