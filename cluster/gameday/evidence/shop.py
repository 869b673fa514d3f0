"""Reads the shop's orders, payments and stock after the load, through the API, as the shop itself would."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any

import msgspec

from chaos.engine.system import Clock, RunRecords
from cluster.gameday.actions.restores import ApiAccess
from cluster.gameday.checks.shop import has_violations
from loadgen.dynamodb.streams.consumer import Call, Json
from loadgen.dynamodb.table import described
from reports.checkers.evidence import History
from reports.phrases import counted
from reports.rundir.shop import ShopTables, checkouts_in

TABLES = ("orders", "payments", "stock")
ATTEMPTS = 40
RETRY_S = 0.5
LOOK_S = 0.05
RECOVERY_S = 15.0
"""How long the database may take to finish a transaction whose coordinator has gone: several times what it needs."""


class Unreadable(Exception):
    """A table could not be scanned to its end."""


class ShopReading:
    def __init__(self, api: ApiAccess, records: RunRecords, clock: Clock) -> None:
        self._api, self._records, self._clock = api, records, clock

    def finish(self, check: Callable[[], None]) -> None:
        run, emit, _ = self._records
        history = History.read(run.history)
        try:
            checkouts = checkouts_in(history.operations)
        except msgspec.ValidationError:
            return  # the checks say what is wrong with the evidence
        if not checkouts:
            return
        prefix = checkouts[0][1].prefix
        tables = self._read(prefix, check)
        if has_violations(checkouts, tables):
            # Three scans are no snapshot, so they can show half of a transaction that is still being finished.
            emit("note", text=f"the shop's tables do not add up; reading them again in {RECOVERY_S:g} s")
            self._wait_until(self._clock.now() + RECOVERY_S, check)
            tables = self._read(prefix, check)
        run.write_shop(tables)
        emit("note", text=tables.error or f"the shop's tables have {counted(len(tables.orders), 'order')}")

    def _wait_until(self, moment_s: float, check: Callable[[], None]) -> None:
        while self._clock.now() < moment_s:
            check()
            self._clock.pause(LOOK_S)

    def _read(self, prefix: str, check: Callable[[], None]) -> ShopTables:
        items: dict[str, list[Json]] = {}

        async def scan_all() -> None:
            call = self._api.connect()
            for name in TABLES:
                items[name] = await _scan(call, f"{prefix}-{name}")

        scanning = self._api.start(scan_all())
        while not scanning.done():
            check()
            self._clock.pause(LOOK_S)
        try:
            scanning.result()
            return msgspec.convert(items, ShopTables, strict=False)
        except (Unreadable, msgspec.ValidationError) as error:
            return ShopTables(error=f"the shop's tables could not be read: {error}")


async def _scan(call: Call, table: str) -> list[Json]:
    items: list[Json] = []
    request: Json = {"TableName": table, "ConsistentRead": True}
    while True:
        page = await _page(call, request)
        items += [_plain({"M": item}) for item in page["Items"]]
        if "LastEvaluatedKey" not in page:
            return items
        request["ExclusiveStartKey"] = page["LastEvaluatedKey"]


async def _page(call: Call, request: Json) -> Json:
    for _ in range(ATTEMPTS):
        status, answer = await call("Scan", request)
        if status == 200:
            return answer
        await asyncio.sleep(RETRY_S)
    raise Unreadable(f"{request['TableName']}: {described(status, answer)}")


def _plain(attribute: Json) -> Any:
    """An attribute's value without its type. Numbers stay text."""
    ((kind, value),) = attribute.items()
    if kind == "M":
        return {name: _plain(member) for name, member in value.items()}
    return value
