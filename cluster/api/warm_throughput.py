"""Warm throughput: the rate a table or global index can serve instantly [DG]. Routers cap on-demand tables at it.

The API fills in DynamoDB's figures, which are those of four partitions. Where a topology sets other caps, they are
replaced by what the table's partitions take there.
"""

from __future__ import annotations

from math import ceil
from typing import Any

from cluster.api.create_table import PARTITIONS_MAX, PARTITIONS_ON_DEMAND, tagged_partitions
from cluster.api.throughput import WARM_READ_UNITS, WARM_WRITE_UNITS
from cluster.core.capacity.limits import Capacity, CapacityBudget

MEMBERS = ("ReadUnitsPerSecond", "WriteUnitsPerSecond")
INITIAL = (WARM_READ_UNITS, WARM_WRITE_UNITS)

Described = dict[str, Any]
"""A table's description, or the entry of one of its global indexes."""


def warmth(described: Described) -> CapacityBudget:
    """The warm throughput in a table or index description."""
    warm = described.get("WarmThroughput") or {}
    return CapacityBudget(warm.get(MEMBERS[0], INITIAL[0]), warm.get(MEMBERS[1], INITIAL[1]))


def provisioned(described: Described) -> CapacityBudget | None:
    """The provisioned throughput in a table or index description; None if it is billed on demand."""
    units = described.get("ProvisionedThroughput") or {}
    return (
        CapacityBudget(units["ReadCapacityUnits"], units["WriteCapacityUnits"])
        if units.get("WriteCapacityUnits")
        else None
    )


def with_warmth(described: Described, reads: float, writes: float, status: str = "ACTIVE") -> Described:
    """Copy a table or index description with a different warm throughput."""
    return {**described, "WarmThroughput": {MEMBERS[0]: int(reads), MEMBERS[1]: int(writes), "Status": status}}


def raised(described: Described, least: CapacityBudget) -> Described:
    """Copy a table or index description with its warm throughput raised to ``least``, but never lowered."""
    warm = warmth(described)
    return with_warmth(described, max(warm.reads, least.reads), max(warm.writes, least.writes))


def partitions_needed(described: Described, capacity: Capacity) -> int:
    """How many partitions a table or index needs for its warm throughput, which is at least the provisioned one."""
    return min(ceil(warmth(described).share_of(capacity.partition)), PARTITIONS_MAX)


def scaled(
    description: Described, tags: dict[str, str], capacity: Capacity, before: Described | None = None
) -> Described:
    """Replace DynamoDB's initial warm throughput with the topology's in a new or changed table description."""
    if not capacity.enforced:
        return description
    initial = _initial(tags, capacity)
    found = _scaled(description, initial, before)
    if "GlobalSecondaryIndexes" in found:
        known = {entry["IndexName"]: entry for entry in (before or {}).get("GlobalSecondaryIndexes", ())}
        entries = [_scaled(entry, initial, known.get(entry["IndexName"])) for entry in found["GlobalSecondaryIndexes"]]
        found = {**found, "GlobalSecondaryIndexes": entries}
    return found


def _initial(tags: dict[str, str], capacity: Capacity) -> CapacityBudget:
    tagged = tagged_partitions(tags) if capacity.enforced else 0
    return capacity.partition.times(tagged or PARTITIONS_ON_DEMAND)


def settled(entry: Described, tags: dict[str, str], capacity: Capacity) -> Described:
    """After an index update, raise an on-demand index's warm throughput to at least that of a new index."""
    return entry if provisioned(entry) else raised(entry, _initial(tags, capacity))


def _scaled(described: Described, initial: CapacityBudget, before: Described | None) -> Described:
    if provisioned(described) is not None or (before is not None and provisioned(before) is None):
        return described
    reads, writes = (
        ours if warm == theirs else warm
        for warm, theirs, ours in zip(warmth(described), INITIAL, initial, strict=False)
    )
    found = with_warmth(described, reads, writes)
    return found if before is None else raised(found, warmth(before))


def fitted(request: dict[str, Any], capacity: Capacity) -> dict[str, Any]:
    """Adjust a table creation request to the number of partitions that it needs under the topology's limits."""
    if not capacity.enforced:
        return request
    description = scaled(request["description"], request["tags"], capacity)
    partitions = tagged_partitions(request["tags"]) or partitions_needed(description, capacity)
    return {**request, "description": description, "partitions": partitions}


def as_carried(described: Described, partitions: int, capacity: Capacity) -> Described:
    """Cap the reported warm throughput at what the partitions can serve; show UPDATING while more are needed."""
    warm, most = warmth(described), capacity.partition.times(partitions)
    if not capacity.enforced or warm.share_of(most) <= 1:
        return described
    status = "UPDATING" if partitions < partitions_needed(described, capacity) else "ACTIVE"
    return with_warmth(described, min(warm.reads, most.reads), min(warm.writes, most.writes), status)
