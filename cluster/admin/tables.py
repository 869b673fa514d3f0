"""Creates, fills, reads and restores an account's tables through the DynamoDB API."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any

import msgspec

from blackstart.errors import InputError, PlatformError
from cluster.api import restores

Json = dict[str, Any]
BATCH_ITEMS = 25
PATIENCE_S = 60.0
FIRST_PAUSE_S = 0.002
PAUSE_MAX_S = 0.2


class Table(msgspec.Struct, forbid_unknown_fields=True):
    """A table's CreateTable request, its TTL attribute and its items."""

    definition: Json
    ttl: str = ""
    items: list[Json] = []

    def __post_init__(self) -> None:
        if "TableName" not in self.definition:
            raise ValueError("a definition needs a TableName")


def definition_of(description: Json) -> Json:
    """The CreateTable request for a table that DescribeTable described."""
    kept = {name: description.get(name) for name in ("TableName", "AttributeDefinitions", "StreamSpecification")}
    return {name: value for name, value in (restores.definition(description) | kept).items() if value}


def _key(definition: Json, item: Json) -> Json:
    return {part["AttributeName"]: item.get(part["AttributeName"]) for part in definition["KeySchema"]}


def _by_key(definition: Json, items: Iterable[Json]) -> dict[str, Json]:
    return {repr(_key(definition, item)): item for item in items}


class Tables:
    """The tables that ``call(operation, **request)`` reaches."""

    def __init__(self, call: Callable[..., Json], sleep: Callable[[float], None]) -> None:
        self._call = call
        self._sleep = sleep

    def wait(self, what: str, done: Callable[[], bool]) -> None:
        """Poll with exponential back-off. Raises :class:`PlatformError` on timeout."""
        waited = 0.0
        while not done():
            if waited > PATIENCE_S:
                raise PlatformError(f"{what} took more than {PATIENCE_S:g} s", hint="End all faults first.")
            pause = min(waited + FIRST_PAUSE_S, PAUSE_MAX_S)
            self._sleep(pause)
            waited += pause

    def names(self) -> list[str]:
        return list(self._paged("ListTables", "TableNames", "TableName"))

    def is_steady(self, name: str) -> bool:
        """Whether no change of a table, its indexes or its TTL setting is under way."""
        try:
            table, ttl = self._describe(name), self._ttl(name)
        except InputError:
            return False  # it has just been deleted
        indexes = (index["IndexStatus"] for index in table.get("GlobalSecondaryIndexes", ()))
        return {table["TableStatus"], ttl["TimeToLiveStatus"], *indexes} <= {"ACTIVE", "ENABLED", "DISABLED"}

    def create(self, definition: Json, ttl: str = "") -> None:
        name = definition["TableName"]
        self._call("CreateTable", **definition)
        self.wait(f"creating {name}", lambda: self.is_steady(name))
        if ttl:
            setting = {"Enabled": True, "AttributeName": ttl}
            self._call("UpdateTimeToLive", TableName=name, TimeToLiveSpecification=setting)

    def delete(self, name: str) -> None:
        self.wait(f"updating {name}", lambda: self.is_steady(name))
        if self._describe(name).get("DeletionProtectionEnabled"):
            self._call("UpdateTable", TableName=name, DeletionProtectionEnabled=False)
        self._call("DeleteTable", TableName=name)
        self.wait(f"deleting {name}", lambda: name not in self.names())

    def write(self, definition: Json, items: Iterable[Json], replacing: Iterable[Json] = ()) -> None:
        """Write what it takes to turn the items ``replacing`` into ``items``. Of equal keys, the last one wins."""
        name, new, old = definition["TableName"], _by_key(definition, items), _by_key(definition, replacing)
        left = [{"PutRequest": {"Item": item}} for key, item in new.items() if old.get(key) != item]
        left += [{"DeleteRequest": {"Key": _key(definition, item)}} for key, item in old.items() if key not in new]

        def write_batch() -> bool:
            answer = self._call("BatchWriteItem", RequestItems={name: left[-BATCH_ITEMS:]})
            left[-BATCH_ITEMS:] = unprocessed = answer["UnprocessedItems"].get(name, [])
            return not unprocessed

        while left:
            self.wait(f"writing to {name}", write_batch)

    def read(self, name: str) -> Table:
        ttl = self._ttl(name)
        attribute = ttl["AttributeName"] if ttl["TimeToLiveStatus"] in ("ENABLING", "ENABLED") else ""
        items = self._paged("Scan", "Items", "Key", TableName=name, ConsistentRead=True)
        return Table(definition_of(self._describe(name)), attribute, list(items))

    def snapshot(self) -> dict[str, Table]:
        return {name: self.read(name) for name in self.names()}

    def restore(self, snapshot: Mapping[str, Table]) -> None:
        """Return to a snapshot, changing only what differs from it."""
        kept = {}
        for name, table in self.snapshot().items():
            if name in snapshot and (table.definition, table.ttl) == (snapshot[name].definition, snapshot[name].ttl):
                kept[name] = table.items
            else:
                self.delete(name)
        for name, table in snapshot.items():
            if name not in kept:
                self.create(table.definition, table.ttl)
            self.write(table.definition, table.items, kept.get(name, ()))

    def _describe(self, name: str) -> Json:
        return dict(self._call("DescribeTable", TableName=name)["Table"])

    def _ttl(self, name: str) -> Json:
        return dict(self._call("DescribeTimeToLive", TableName=name)["TimeToLiveDescription"])

    def _paged(self, operation: str, member: str, cursor: str, **request: Any) -> Iterator[Any]:
        while True:
            page = self._call(operation, **request)
            yield from page[member]
            if f"LastEvaluated{cursor}" not in page:
                return
            request[f"ExclusiveStart{cursor}"] = page[f"LastEvaluated{cursor}"]
