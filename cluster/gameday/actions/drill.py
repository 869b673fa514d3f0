"""Restores the load's table through the public API, and reads the result."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Callable, Iterable
from typing import Any

import msgspec

from chaos.faults.fields import TABLE
from cluster.gameday.checks.restores import WINDOW_MAX_S
from cluster.gameday.checks.stream import OTHER_WRITERS
from loadgen.dynamodb.streams.consumer import Call, Json
from loadgen.dynamodb.transactions import FIRST_BALANCE
from loadgen.dynamodb.translate import filler
from reports.rundir.restores import RestoredTable

LOOK_S = 0.1
CLOCKS_NS = 400_000_000
"""Maximum skew between a partition's time and the history's: with one wrong clock, a heartbeat interval."""
BACKUP_TRIES = 3
"""A backup delayed by a fault is retried, because its point in time is too imprecise to check."""
PASSING = ("Throttling", "ThroughputExceeded", "BackupInUse")


class NotRestored(Exception):
    """Raised when a restore fails because the database refused a request or timed out."""


class Clocks:
    """Converts wall-clock time to boot-clock time on the machine that records the history."""

    def __init__(self, wall: Callable[[], float], boot_ns: Callable[[], int]) -> None:
        self.wall = wall
        self.boot_ns = boot_ns
        self._readings = [self._read()]
        """Simultaneous (wall, boot) readings, in nanoseconds."""

    def _read(self) -> tuple[int, int]:
        return round(self.wall() * 1e9), self.boot_ns()

    def was_set(self, step_s: float) -> None:
        """Record a wall-clock jump, as happens when an embedded cluster had to wait for the machine."""
        wall_ns, boot_ns = self._read()
        self._readings += [(wall_ns - round(step_s * 1e9), boot_ns), (wall_ns, boot_ns)]

    def when(self, second: int) -> list[int]:
        """Convert a past Unix second to lower and upper boot-clock bounds; they differ after an unrecorded jump."""
        moment_ns, now = second * 10**9, self._read()
        before = next((it for it in reversed(self._readings) if it[0] <= moment_ns), None)
        after = next((it for it in self._readings if it[0] >= moment_ns), now)
        guesses = [min(moment_ns - wall_ns + boot_ns, after[1]) for wall_ns, boot_ns in (before or after, after)]
        return sorted(guesses if before is None else [max(guess, before[1]) for guess in guesses])


def contents(items: Iterable[Json], item_bytes: int) -> dict[str, Any]:
    """Convert scanned items of the load's table into a :class:`RestoredTable`'s values, lists and balance changes."""
    found: dict[str, dict[str, Any]] = {"values": {}, "lists": {}, "gains": {}}
    for item in items:
        key = item["pk"]["S"]
        if key.startswith(OTHER_WRITERS):
            continue
        if "ids" in item:
            found["lists"][key] = [entry["S"] for entry in item["ids"]["L"]]
        elif "balance" in item:
            found["gains"][key] = int(item["balance"]["N"]) - FIRST_BALANCE
        else:
            value = item.get("v", {}).get("S", "")
            whole = item.get("pad") == {"S": filler(key, value, item_bytes)}
            found["values"][key] = value if whole else f"!torn:{value}"
    return found


class Drill:
    """Restores the load's table into the new table ``name``, and reads the result back for checking."""

    def __init__(self, call: Call, clocks: Clocks, name: str) -> None:
        self._call = call
        self._clocks = clocks
        self._until_ns = math.inf
        self.found = RestoredTable(name=name, source=TABLE, from_ns=0, until_ns=0)
        self.accepted = False
        self.served = False

    def limit(self, seconds: float) -> None:
        """Set the deadline for the restore's API calls to ``seconds`` from now."""
        self._until_ns = self._clocks.boot_ns() + seconds * 1e9

    def _note(self, **fields: Any) -> None:
        self.found = msgspec.structs.replace(self.found, **fields)

    async def _ask(self, operation: str, body: Json, done: tuple[str, ...] = ()) -> Json:
        """Repeat a call until it is answered. The errors in ``done`` mean that an earlier attempt went through."""
        while self._clocks.boot_ns() < self._until_ns:
            status, answer = await self._call(operation, body)
            kind = str(answer.get("__type", ""))
            if status == 200 or any(word in kind for word in done):
                return answer
            if status == 400 and not any(word in kind for word in PASSING):
                raise NotRestored(f"{operation}: {answer.get('message') or answer.get('Message') or kind}")
            await asyncio.sleep(LOOK_S)
        raise NotRestored(f"time ran out while waiting for {operation}")

    async def enable(self) -> None:
        """Switch point-in-time recovery on. Raises :class:`NotRestored`."""
        wanted = {"PointInTimeRecoveryEnabled": True}
        await self._ask("UpdateContinuousBackups", {"TableName": TABLE, "PointInTimeRecoverySpecification": wanted})

    async def restore(self, second: int | None, within_s: float) -> None:
        """Restore to a Unix second, or from a new backup if None. Returns when the table is active, or on failure."""
        began = self._clocks.boot_ns()
        try:
            operation, source = await self._source(second)
            target = {"TargetTableName": self.found.name}
            await self._ask(operation, source | target, ("TableInUse", "TableAlreadyExists"))
            self.accepted = True
            while not await self._serves():  # noqa: ASYNC110  # the API has nothing to wait on
                await asyncio.sleep(LOOK_S)
        except NotRestored as error:
            self._note(failure=str(error))
        else:
            self._note(took_s=round((self._clocks.boot_ns() - began) / 1e9, 3), within_s=within_s)
            self.served = True

    async def _source(self, second: int | None) -> tuple[str, Json]:
        if second is not None:
            first_ns, last_ns = self._clocks.when(second)
            self._note(from_ns=first_ns - CLOCKS_NS, until_ns=last_ns + CLOCKS_NS)
            return "RestoreTableToPointInTime", {"SourceTableName": TABLE, "RestoreDateTime": second}
        for _ in range(BACKUP_TRIES):
            now_ns = self._clocks.boot_ns()
            made = await self._ask("CreateBackup", {"TableName": TABLE, "BackupName": self.found.name})
            self.accepted = True
            self._note(from_ns=now_ns - CLOCKS_NS, until_ns=self._clocks.boot_ns() + CLOCKS_NS)
            if self.found.until_ns - self.found.from_ns <= WINDOW_MAX_S * 1e9:
                break
        return "RestoreTableFromBackup", {"BackupArn": made["BackupDetails"]["BackupArn"]}

    async def _serves(self) -> bool:
        shown = await self._ask("DescribeTable", {"TableName": self.found.name})
        return bool(shown["Table"]["TableStatus"] == "ACTIVE")

    async def read(self, item_bytes: int) -> None:
        """Scan the restored table and record its contents, or the reason why it could not be read."""
        items: list[Json] = []
        body: Json = {"TableName": self.found.name, "ConsistentRead": True}
        try:
            while True:
                page = await self._ask("Scan", body)
                items += page["Items"]
                if "LastEvaluatedKey" not in page:
                    break
                body["ExclusiveStartKey"] = page["LastEvaluatedKey"]
        except NotRestored as error:
            self._note(unread=str(error))
        else:
            self._note(**contents(items, item_bytes))
