"""What both restores share: the new table is the source's definition, with the request's overrides.

As in DynamoDB, class, tags, time to live, streams, replicas, policies, deletion protection and point-in-time recovery
are not restored, and indexes can be left out or renamed but not added. Refusals are in AWS's words.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from cluster.api import create_table, index_schemas, throughput, transfers
from cluster.api.fields import Field, refuse_unsupported
from cluster.api.index_schemas import names_of
from cluster.api.members import TABLE_NAME_PATTERN
from cluster.core.errors import invalid

TARGET = Field("TargetTableName", "str", required=True, pattern=TABLE_NAME_PATTERN, length=(3, 255))
_OVERRIDDEN = {
    "BillingModeOverride": throughput.BILLING_MODE,
    "GlobalSecondaryIndexOverride": index_schemas.GLOBALS,
    "LocalSecondaryIndexOverride": index_schemas.LOCALS,
    "ProvisionedThroughputOverride": throughput.THROUGHPUT,
    "OnDemandThroughputOverride": throughput.ON_DEMAND,
    "SSESpecificationOverride": throughput.SSE,
}
OVERRIDES = tuple(field._replace(name=name) for name, field in _OVERRIDDEN.items())
_INDEXES = ("LocalSecondaryIndexes", "GlobalSecondaryIndexes")


def read_target(body: Mapping[str, Any]) -> dict[str, Any]:
    """Extract ``{"name", "overrides"}`` from a validated restore request; overrides use CreateTable's names."""
    refuse_unsupported(body, "VectorIndexOverride")
    overrides = {_OVERRIDDEN[name].name: value for name, value in transfers.given(body, OVERRIDES).items()}
    return {"name": body["TargetTableName"], "overrides": overrides}


def definition(table: Mapping[str, Any], billing: str = "") -> dict[str, Any]:
    """A CreateTable request for a table like the described one; with another ``billing`` mode, less its capacity."""
    own = "PROVISIONED" if table["ProvisionedThroughput"]["WriteCapacityUnits"] else "PAY_PER_REQUEST"

    def capacity(of: Mapping[str, Any]) -> dict[str, Any]:
        if billing not in ("", own) or "ProvisionedThroughput" not in of:
            return {}
        if own == "PAY_PER_REQUEST":
            return {"OnDemandThroughput": of["OnDemandThroughput"]} if "OnDemandThroughput" in of else {}
        units = of["ProvisionedThroughput"]
        return {"ProvisionedThroughput": {kind: units[kind] for kind in ("ReadCapacityUnits", "WriteCapacityUnits")}}

    body = {"KeySchema": table["KeySchema"], "BillingMode": billing or own, **capacity(table)}
    for member in _INDEXES:
        body[member] = [
            {part: index[part] for part in ("IndexName", "KeySchema", "Projection")} | capacity(index)
            for index in table.get(member) or ()
            if index.get("IndexStatus") != "DELETING"
        ]
    if key := (table.get("SSEDescription") or {}).get("KMSMasterKeyArn"):
        body["SSESpecification"] = {"Enabled": True, "SSEType": "KMS", "KMSMasterKeyId": key}
    return body


def new_table(name: str, source: Mapping[str, Any], overrides: Mapping[str, Any]) -> dict[str, Any]:
    """Define the restored table and validate it with :func:`cluster.api.create_table.check_request`."""
    old = definition(source, overrides.get("BillingMode", ""))
    body = {**old, **overrides, "TableName": name}
    _check_capacity(body, overrides.get("BillingMode"), overrides)
    used = names_of(body["KeySchema"])
    for member in _INDEXES:
        for index in body[member]:
            _check_known(index, old[member])
            if member == "GlobalSecondaryIndexes":
                _check_capacity(body, overrides.get("BillingMode"), index, f" for index {index['IndexName']}")
        body[member] = body[member] or None
        used += [attribute for index in body[member] or () for attribute in names_of(index["KeySchema"])]
    body["AttributeDefinitions"] = [one for one in source["AttributeDefinitions"] if one["AttributeName"] in used]
    return create_table.check_request(body)


def _check_known(index: Mapping[str, Any], known: list[Mapping[str, Any]]) -> None:
    def essence(one: Mapping[str, Any]) -> tuple[Any, ...]:
        projection = one["Projection"]
        return one["KeySchema"], projection.get("ProjectionType"), sorted(projection.get("NonKeyAttributes") or ())

    if essence(index) not in map(essence, known):
        raise invalid(
            f"Invalid Request: Index {index['IndexName']} does not match a secondary index that existed in the source "
            "table and cannot be created during the restore operation"
        )


def _check_capacity(table: Mapping[str, Any], asked: str | None, given: Mapping[str, Any], of_index: str = "") -> None:
    """Check a restored table's or index's ``given`` capacity against the billing mode (``asked``, if overridden)."""
    units, provisioned = "ProvisionedThroughput" in given, table["BillingMode"] == "PROVISIONED"
    maximum = next(iter(given.get("OnDemandThroughput", ())), None)
    no_maximum = f"Cannot override {maximum} for OnDemandThroughput"
    if asked == "PROVISIONED" and not units:
        why = "Must override ProvisionedThroughput if BillingMode is overridden to PROVISIONED"
    elif asked == "PAY_PER_REQUEST" and units:
        why = "Cannot override ProvisionedThroughput if BillingMode is overridden to PAY_PER_REQUEST"
    elif maximum and asked == "PROVISIONED":
        why = f"{no_maximum} when BillingMode is PROVISIONED"
    elif maximum and units:
        why = f"{no_maximum} when ProvisionedThroughputOverride is present"
    elif maximum and provisioned:
        why = f"{no_maximum} unless BillingModeOverride is PAY_PER_REQUEST"
    elif units and not provisioned:
        why = "Cannot override ProvisionedThroughput unless BillingMode is PROVISIONED"
    elif of_index and provisioned and not units:
        why = "Must specify provisioned throughput"
    else:
        return
    raise invalid(f"Invalid Request: {why}{of_index}")
