"""Makes a table global and reads its final contents in each region, using only the public API as a customer would."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from contextlib import suppress

from loadgen.dynamodb.streams.consumer import Call, CallRefused, Json, ask
from loadgen.dynamodb.streams.recording import value_of
from reports.rundir.regions import RegionItems

LOOK_S = 0.25
LIMIT_S = 60.0
"""Timeout for creating a replica of an empty table, and for idle regions to converge after recovery."""


async def make_global(calls: Mapping[str, Call], table: str) -> bool:
    """Give the first region's table a replica in every other one; whether all of them serve in time."""
    home, *others = calls
    for _ in range(int(LIMIT_S / LOOK_S)):
        status = {region: await _status(call, table) for region, call in calls.items()}
        if set(status.values()) == {"ACTIVE"}:
            return True
        missing = [{"Create": {"RegionName": region}} for region in others if not status[region]]
        if missing and status[home] == "ACTIVE":
            with suppress(CallRefused):  # the answer to an earlier request was lost
                await ask(calls[home], "UpdateTable", {"TableName": table, "ReplicaUpdates": missing[:1]})
        await asyncio.sleep(LOOK_S)
    return False


async def _status(call: Call, table: str) -> str:
    status, answer = await call("DescribeTable", {"TableName": table})
    return str(answer["Table"]["TableStatus"]) if status == 200 else ""


async def read_regions(calls: Mapping[str, Call], table: str) -> RegionItems:
    """Scan the table in every region until all have the same items or time runs out; return the last scans."""
    pause_s = waited_s = 0.0
    while True:
        found = {region: await _scan(call, table) for region, call in calls.items()}
        first, *others = found.values()
        if waited_s >= LIMIT_S or (first is not None and all(items == first for items in others)):
            return RegionItems(table=table, regions=found, waited_s=waited_s)
        pause_s = min(2 * pause_s or LOOK_S, LIMIT_S - waited_s)
        waited_s += pause_s
        await asyncio.sleep(pause_s)


async def _scan(call: Call, table: str) -> dict[str, str] | None:
    request: Json = {"TableName": table, "ConsistentRead": True}
    items: dict[str, str] = {}
    while True:
        status, page = await call("Scan", request)
        if status != 200:
            return None
        items |= {item["pk"]["S"]: str(value_of(item)) for item in page["Items"]}
        if "LastEvaluatedKey" not in page:
            return items
        request["ExclusiveStartKey"] = page["LastEvaluatedKey"]
