"""One sequential client that sends every data operation through signed HTTP, and judges each answer by a model.

The cluster needs routers, an identity node to check signatures, and GAC to refill the budget of a provisioned table.
"""

from __future__ import annotations

import asyncio
import operator
from collections import Counter
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from functools import partial
from itertools import count, product
from random import Random
from typing import Final

from cluster.core.keys import HASH_BYTES, hash_of
from cluster.explore.database import SimulatedDatabase
from cluster.explore.side_loads import api_requests as requests
from cluster.explore.side_loads.api_model import Key, TableModel, Write, WrongAnswer
from cluster.explore.side_loads.api_requests import NAMED, TABLE, Json, item, key_of, rows_of, value_of
from cluster.sim.client import ErrorAnswer, NoAnswer, NoConnection, SimClient

PAUSE_S: Final = 0.1
TIMEOUTS_S: Final = (0.3, 0.3, 3.0)
"""Mostly short, so that a fault does not idle the client, and abandoned writes race with later requests."""
LIMIT_S: Final = 60.0
BATCH_MAX: Final = 25
UNITS: Final = (0, 0, 4, 10)
"""The table's capacity: on demand, or less than the load needs."""
KINDS: Final = ("Put", "Update", "Delete")
COMPARISONS: Final = {"<": operator.lt, "<=": operator.le, "=": operator.eq, ">=": operator.ge, ">": operator.gt}

UNKNOWN: Final = ("NoAnswer", "InternalServerError")
UNREACHED: Final = ("NoConnection", "ServiceUnavailable", "ClockSkew")
CONDITION_FAILED: Final = ("ConditionalCheckFailed", "DuplicateItem")
REFUSED: Final = ("ProvisionedThroughputExceeded", "Throttling", "ThrottlingError", "TransactionConflict", "None")
"""``None`` is the code of the blameless items of a cancelled transaction."""


class _Failed(Exception):
    """A request failed in a way that the model allows."""


class ApiWorkload:
    """Loads a table of its own with the data operations that the seed chooses."""

    def __init__(self, cluster: SimulatedDatabase) -> None:
        self._cluster = cluster
        self._sim = cluster.sim
        rng = self._rng = Random(f"{cluster.sim.seed}/explore/api/load")
        self.units = rng.choice(UNITS)
        self.operations = rng.sample(list(STEPS), rng.randint(2, len(STEPS)))
        self.answers: Counter[str] = Counter()
        """The outcomes of the load's requests, without the preload and the final read."""
        hashes = [f"p{number}" for number in rng.sample(range(1000), rng.randint(2, 6))]
        sorts = rng.sample(range(-20, 120), rng.choice([2, 4] if self.units else [2, 4, 12, 40]))
        self._keys = sorted(product(hashes, sorts), key=lambda key: (hash_of(key[0].encode()), key[1]))
        """In the order of a scan."""
        self._model = TableModel()
        self._values = (f"v{number}" for number in count())
        self._clients: list[SimClient] = []
        self._loading = False
        self._last_request = self._wrong = ""
        self._task: asyncio.Task[None]

    def start(self) -> None:
        """Create and fill the table. Advances time."""
        routers = [config for config in self._cluster.configs if config.role == "router"]
        self._clients = [SimClient(self._sim, "api-client", router.name, router.region) for router in routers]
        self._task = self._sim.loop.create_task(self._run())
        self._sim.run_until(lambda: self._loading or self._task.done(), LIMIT_S)

    def wrong(self) -> str:
        """End the load, read the whole table, and describe the first wrong answer; empty if none. Advances time."""
        self._loading = False
        self._sim.run(self._task, 20 * LIMIT_S)
        return self._wrong or ("" if self.answered else "no operation was answered")

    @property
    def answered(self) -> bool:
        """Whether there has been any answer to judge."""
        return bool(self._wrong) or any(not answer.endswith(UNKNOWN + UNREACHED) for answer in self.answers)

    async def _run(self) -> None:
        try:
            await self._prepare()
            self._loading = True
            while self._loading:
                with suppress(_Failed):
                    step = STEPS[self._rng.choice(self.operations)]
                    await (step(self) if self._cluster.rate else asyncio.sleep(PAUSE_S))
            if not await self._pages("Scan", NAMED, self._keys, limit=BATCH_MAX, strong=True, within_s=LIMIT_S):
                self._wrong = f"the table could not be read within {LIMIT_S:g} s"
        except WrongAnswer as error:
            self._wrong = f"{error}, at {self._sim.now:.3f} s in the answer to {self._last_request}"

    async def _prepare(self) -> None:
        while (await self._send("DescribeTable", NAMED))[1].get("Table", {}).get("TableStatus") != "ACTIVE":
            await self._send("CreateTable", requests.table(self.units))
        wanted = self._some_keys(len(self._keys))
        while missing := [key for key in wanted if key not in self._model.latest]:
            with suppress(_Failed):
                await self._write_batch([Write(key, next(self._values)) for key in missing[:BATCH_MAX]])

    # --- requests and failures ---

    async def _send(self, name: str, body: Json) -> tuple[str, Json]:
        """Return ``ok`` or an error's code, and the body of the answer."""
        await asyncio.sleep(PAUSE_S)
        self._last_request = f"{name} {body}"
        try:
            return "ok", await self._rng.choice(self._clients).call(name, body, self._rng.choice(TIMEOUTS_S))
        except (NoAnswer, NoConnection) as error:
            return type(error).__name__, {}
        except ErrorAnswer as error:
            skewed = "Signature expired" in str(error) or "Signature not yet current" in str(error)
            return "ClockSkew" if skewed else error.kind.removesuffix("Exception"), error.body

    async def _call(self, name: str, body: Json, writes: Sequence[Write] = ()) -> Json:
        """Return a successful answer, or judge the failure and raise :class:`_Failed`."""
        code, answer = await self._send(name, body)
        if self._loading:
            self.answers[f"{name} {code}"] += 1
        if code == "ok":
            return answer
        if code == "TransactionCanceled":
            for at, reason in enumerate(answer["CancellationReasons"]):
                self._judge_failure(reason["Code"], reason, writes[at : at + 1])
        else:
            self._judge_failure(code, answer, writes)
        raise _Failed

    def _judge_failure(self, code: str, error: Json, writes: Sequence[Write] = ()) -> None:
        if code in UNKNOWN:
            for write in writes:
                self._model.in_doubt(write)
        elif code in CONDITION_FAILED and len(writes) == 1:
            self._model.condition_failed(writes[0], value_of(writes[0].key, error.get("Item")))
        elif code not in UNREACHED + REFUSED:
            raise WrongAnswer(f"a valid request failed with {error}")

    async def _responses(self, name: str, field: str, entries: list[Json], writes: Sequence[Write] = ()) -> list[Json]:
        responses: list[Json] = (await self._call(name, {field: entries}, writes))["Responses"]
        if len(responses) != len(entries):
            raise WrongAnswer(f"{len(entries)} entries have {len(responses)} responses")
        return responses

    # --- random choices ---

    def _often(self) -> bool:
        return self._rng.random() < 0.75

    def _some_keys(self, most: int = 4) -> list[Key]:
        return self._rng.sample(self._keys, self._rng.randint(1, most))

    def _draw_write(self, key: Key, kind: str, conditional: bool) -> Write:
        expected = self._model.latest.get(key) if self._often() else self._rng.choice([None, "other"])
        return Write(key, None if kind == "Delete" else next(self._values), conditional, expected)

    def _draw_statements(self, most: int = 4) -> list[Write]:
        kinds = {key: self._rng.choice(KINDS) for key in self._some_keys(most)}
        return [self._draw_write(key, kind, kind != "Delete") for key, kind in kinds.items()]

    def _draw_range(self, forward: bool) -> tuple[str, Json, list[Key]]:
        """A key condition, its values, and the keys that it selects."""
        (pk, low), (_, high) = sorted(self._rng.sample(self._keys, 2), key=lambda key: key[1])
        keys = sorted((key for key in self._keys if key[0] == pk), reverse=not forward)
        sign = self._rng.choice(list(COMPARISONS))
        condition, keys = self._rng.choice([
            ("pk = :pk", keys),
            (f"pk = :pk AND sk {sign} :low", [key for key in keys if COMPARISONS[sign](key[1], low)]),
            ("pk = :pk AND sk BETWEEN :low AND :high", [key for key in keys if low <= key[1] <= high]),
        ])  # fmt: skip
        values = {":pk": {"S": pk}, ":low": {"N": str(low)}, ":high": {"N": str(high)}}
        return condition, {name: value for name, value in values.items() if name in condition}, keys

    # --- reads ---

    async def _get(self) -> None:
        key, strong = self._rng.choice(self._keys), self._often()
        answer = await self._call("GetItem", {**NAMED, "Key": item(key), "ConsistentRead": strong})
        self._model.read(key, value_of(key, answer.get("Item")), strong)

    async def _batch_get(self) -> None:
        keys, strong = self._some_keys(), self._often()
        wanted = {"Keys": [item(key) for key in keys], "ConsistentRead": strong}
        answer = await self._call("BatchGetItem", {"RequestItems": {TABLE: wanted}})
        left = answer["UnprocessedKeys"].get(TABLE, {}).get("Keys", [])
        done = [key for key in keys if item(key) not in left]
        self._model.read_all(sorted(done), sorted(rows_of(answer["Responses"][TABLE])), strong)

    async def _read_each(self, name: str, field: str, entry: Callable[[Key], Json]) -> None:
        keys = self._some_keys()
        for key, response in zip(keys, await self._responses(name, field, [*map(entry, keys)]), strict=True):
            if error := response.get("Error"):
                self._judge_failure(error["Code"], error)
            else:
                self._model.read(key, value_of(key, response.get("Item")))

    async def _transact_get(self) -> None:
        await self._read_each("TransactGetItems", "TransactItems", lambda key: {"Get": {**NAMED, "Key": item(key)}})

    async def _query(self) -> None:
        forward = self._rng.random() < 0.5
        condition, values, keys = self._draw_range(forward)
        body = {"KeyConditionExpression": condition, "ExpressionAttributeValues": values, "ScanIndexForward": forward}
        await self._first_pages("Query", NAMED | body, keys)

    async def _scan(self) -> None:
        total = self._rng.randint(1, 3)
        segment = self._rng.randrange(total)
        keys = [k for k in self._keys if int.from_bytes(hash_of(k[0].encode())) * total // 256**HASH_BYTES == segment]
        await self._first_pages("Scan", {**NAMED, "Segment": segment, "TotalSegments": total}, keys)

    async def _first_pages(self, name: str, body: Json, keys: list[Key]) -> None:
        limit = self._rng.choice([1, 2, 5, 20, 1000])
        await self._pages(name, body, keys, limit=limit, strong=self._often(), within_s=6 * PAUSE_S)

    async def _pages(
        self, name: str, body: Json, keys: list[Key], *, limit: int, strong: bool, within_s: float
    ) -> bool:
        """Read page after page, each at any router; return whether the last one came in time."""
        body, deadline = body | {"Limit": limit, "ConsistentRead": strong}, self._sim.now + within_s
        while self._sim.now < deadline:
            with suppress(_Failed):
                page = await self._call(name, body)
                last = page.get("LastEvaluatedKey")
                keys = self._model.page(keys, rows_of(page["Items"]), key_of(last) if last else None, limit, strong)
                if not last:
                    return True
                body |= {"NextToken": page["NextToken"]} if "NextToken" in page else {"ExclusiveStartKey": last}
        return False

    # --- writes ---

    async def _write_item(self, kind: str) -> None:
        write = self._draw_write(self._rng.choice(self._keys), kind, self._rng.random() < 0.5)
        returns = self._rng.choice(["NONE", "ALL_OLD", "ALL_NEW" if kind == "Update" else "ALL_OLD"])
        answer = await self._call(f"{kind}Item", requests.action(kind, write) | {"ReturnValues": returns}, [write])
        shown = value_of(write.key, answer.get("Attributes"))
        due = {"NONE": None, "ALL_NEW": write.value, "ALL_OLD": write.expected if write.conditional else shown}
        if shown != due[returns]:
            raise WrongAnswer(f"{shown} was returned, not {due[returns]}")
        if returns == "ALL_OLD":
            self._model.read(write.key, shown)
        self._model.applied(write)

    async def _batch_write(self) -> None:
        await self._write_batch([self._draw_write(key, self._rng.choice(KINDS), False) for key in self._some_keys()])

    async def _write_batch(self, writes: list[Write]) -> None:
        entries = [requests.batch_entry(write) for write in writes]
        answer = await self._call("BatchWriteItem", {"RequestItems": {TABLE: entries}}, writes)
        for write, entry in zip(writes, entries, strict=True):
            # Unprocessed is no refusal: routers also hand back the writes whose leader fell silent.
            if entry in answer["UnprocessedItems"].get(TABLE, []):
                self._model.in_doubt(write)
            else:
                self._model.applied(write)

    async def _write_all(self, name: str, body: Json, writes: list[Write]) -> None:
        await self._call(name, body, writes)
        for write in writes:
            self._model.applied(write)

    async def _transact_write(self) -> None:
        kinds = {key: self._rng.choice(KINDS) for key in self._some_keys()}
        writes = [self._draw_write(key, kind, self._rng.random() < 0.5) for key, kind in kinds.items()]
        actions = [{kinds[write.key]: requests.action(kinds[write.key], write)} for write in writes]
        await self._write_all("TransactWriteItems", {"TransactItems": actions}, writes)

    # --- PartiQL: each operation either reads or writes ---

    async def _execute(self) -> None:
        if self._rng.random() < 0.5:
            order = self._rng.choice(["ASC", "DESC"])
            condition, values, keys = self._draw_range(order == "ASC")
            where = " ".join("?" if word in values else word for word in condition.split())
            text = f"SELECT * FROM {TABLE} WHERE {where} ORDER BY sk {order}"
            await self._first_pages("ExecuteStatement", {"Statement": text, "Parameters": [*values.values()]}, keys)
        else:
            writes = self._draw_statements(1)
            await self._write_all("ExecuteStatement", requests.statement(writes[0]), writes)

    async def _execute_batch(self) -> None:
        name, field = "BatchExecuteStatement", "Statements"
        if self._rng.random() < 0.5:
            await self._read_each(name, field, lambda key: requests.select(key) | {"ConsistentRead": True})
            return
        writes = self._draw_statements()
        responses = await self._responses(name, field, [*map(requests.statement, writes)], writes)
        for write, response in zip(writes, responses, strict=True):
            if error := response.get("Error"):
                self._judge_failure(error["Code"], error, [write])
            else:
                self._model.applied(write)

    async def _execute_transaction(self) -> None:
        name, field = "ExecuteTransaction", "TransactStatements"
        if self._rng.random() < 0.5:
            await self._read_each(name, field, requests.select)
        else:
            writes = self._draw_statements()
            await self._write_all(name, {field: [*map(requests.statement, writes)]}, writes)


STEPS: Final[dict[str, Callable[[ApiWorkload], Awaitable[None]]]] = {
    **{f"{kind}Item": partial(ApiWorkload._write_item, kind=kind) for kind in KINDS},
    "GetItem": ApiWorkload._get,
    "Query": ApiWorkload._query,
    "Scan": ApiWorkload._scan,
    "BatchGetItem": ApiWorkload._batch_get,
    "BatchWriteItem": ApiWorkload._batch_write,
    "TransactGetItems": ApiWorkload._transact_get,
    "TransactWriteItems": ApiWorkload._transact_write,
    "ExecuteStatement": ApiWorkload._execute,
    "BatchExecuteStatement": ApiWorkload._execute_batch,
    "ExecuteTransaction": ApiWorkload._execute_transaction,
}
