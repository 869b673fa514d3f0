"""The settings that the replicas of a table share: billing, write capacity, global indexes and time to live.

A *definition* is a CreateTable request, with the time to live's attribute beside it. A replica is made from it, and
later brought to a newer one by the requests that a person would send. Read capacity is each region's own from then on.
"""

from __future__ import annotations

from typing import Any

from cluster.api.create_table import PARTITIONS_TAG
from cluster.api.update_table import is_on_demand
from cluster.node.control.catalog import TableRecord

UNITS, WRITES, READS = "ProvisionedThroughput", "WriteCapacityUnits", "ReadCapacityUnits"
GLOBALS, UPDATES = "GlobalSecondaryIndexes", "GlobalSecondaryIndexUpdates"

Json = dict[str, Any]


def definition_of(table: TableRecord) -> Json:
    """Return a table's current settings as a CreateTable request, plus its time-to-live attribute."""
    description = table.description
    on_demand = is_on_demand(description)

    def units(entry: Json) -> Json:
        return (
            {} if on_demand or UNITS not in entry else {UNITS: {name: entry[UNITS][name] for name in (READS, WRITES)}}
        )

    made = {
        name: description[name] for name in ("TableName", "AttributeDefinitions", "KeySchema", "StreamSpecification")
    }
    made |= {"BillingMode": "PAY_PER_REQUEST" if on_demand else "PROVISIONED", **units(description)}
    for kind in ("LocalSecondaryIndexes", GLOBALS):
        if description.get(kind):
            made[kind] = [_schema(entry) | units(entry) for entry in description[kind]]
    if PARTITIONS_TAG in table.tags:
        made["Tags"] = [{"Key": PARTITIONS_TAG, "Value": table.tags[PARTITIONS_TAG]}]
    if "SSEDescription" in description:
        made["SSESpecification"] = {"Enabled": True}
    return made | {"TimeToLive": table.ttl.attribute if table.ttl is not None and table.ttl.enabled else ""}


def _schema(index: Json) -> Json:
    return {name: index[name] for name in ("IndexName", "KeySchema", "Projection")}


def next_request(has: Json, wanted: Json) -> tuple[str, Json] | None:
    """Return the next API call that brings a regional replica closer to the shared settings; None if it has them."""
    if has["TimeToLive"] != wanted["TimeToLive"]:
        setting = {"Enabled": not has["TimeToLive"], "AttributeName": has["TimeToLive"] or wanted["TimeToLive"]}
        return "UpdateTimeToLive", {"TimeToLiveSpecification": setting}
    ours, theirs = ({index["IndexName"]: index for index in each.get(GLOBALS, ())} for each in (has, wanted))
    for name, index in ours.items():
        if name not in theirs or _schema(index) != _schema(theirs[name]):
            return "UpdateTable", {UPDATES: [{"Delete": {"IndexName": name}}]}
    members = _units(has, wanted)
    if has["BillingMode"] != wanted["BillingMode"]:
        members["BillingMode"] = wanted["BillingMode"]
    changed = {name: units for name, index in ours.items() if (units := _units(index, theirs[name]))}
    if changed:
        members[UPDATES] = [{"Update": {"IndexName": name, **units}} for name, units in changed.items()]
    if members:
        return "UpdateTable", members
    for name, index in theirs.items():
        if name not in ours:
            used = [part["AttributeName"] for part in index["KeySchema"]]
            types = [entry for entry in wanted["AttributeDefinitions"] if entry["AttributeName"] in used]
            return "UpdateTable", {"AttributeDefinitions": types, UPDATES: [{"Create": index}]}
    return None


def _units(has: Json, wanted: Json) -> Json:
    """Return the request field that gives a table or index the wanted write capacity; empty if it already has it."""
    if UNITS not in wanted or has.get(UNITS, {}).get(WRITES) == wanted[UNITS][WRITES]:
        return {}
    return {UNITS: {**(has.get(UNITS) or wanted[UNITS]), WRITES: wanted[UNITS][WRITES]}}
