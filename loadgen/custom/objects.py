"""The workloads on sets, counters, queues, banks and lists. Their histories have Jepsen's functions, and JSON."""

from __future__ import annotations

import itertools
import json
from collections import Counter
from collections.abc import Iterator
from random import Random
from typing import Any

import msgspec

from blackstart import Client, Invocation
from loadgen.custom.plugin import BadClient, PluginAnswer, PluginCall
from loadgen.custom.recorder import Orders
from loadgen.custom.workload import LISTS, WRITES_A_KEY
from reports.rundir.history import Operation

KEYS_MAX = 8
"""In use at a time. Anomalies need contention."""


class ObjectWorkload:
    """Generates operations, and passes them to a client. Only :meth:`perform` is thread-safe."""

    write, read = "add", "read"
    returns: Any
    """The type of what a client reads."""

    def __init__(self, orders: Orders) -> None:
        self._orders = orders
        self.rng = Random(orders.seed)
        self._writes: Counter[int] = Counter()
        self._values = (f"v{number}" for number in itertools.count(1))

    def next(self, *, read_only: bool = False) -> PluginCall:
        if read_only or self.rng.random() < 0.4:  # under a half, so that a queue has messages to lose
            return PluginCall(self.read, self._key(writes=False))
        return PluginCall(self.write, self._key(writes=True), json.dumps(self._argument()))

    def learn(self, call: PluginCall, answer: PluginAnswer) -> None:
        """No operation depends on an earlier answer."""

    def final_reads(self, change: Operation) -> Iterator[PluginCall]:
        yield PluginCall(self.read, change.key)

    def perform(self, client: Client, call: PluginCall) -> PluginAnswer:
        result = client.invoke(Invocation(call.op, call.key, json.loads(call.value or "null")))
        if call.op != self.read:
            if result is False:
                raise BadClient(f"{call.op} returned False: raise DidNotHappen if it had no effect")
            return PluginAnswer("ok")
        try:
            observed = self._observed(call, msgspec.convert(result, self.returns))
        except (msgspec.ValidationError, ValueError) as error:
            raise BadClient(f"{call.op} returned {result!r:.60}: {error}") from None
        return PluginAnswer("ok", None if observed is None else json.dumps(observed))

    def _key(self, *, writes: bool) -> str:
        slot = self.rng.randrange(min(self._orders.keys, KEYS_MAX))
        generation = self._writes[slot] // WRITES_A_KEY
        self._writes[slot] += writes
        return f"{self._orders.prefix}key{slot}-{generation}"

    def _argument(self) -> object:
        return next(self._values)

    def _observed(self, call: PluginCall, result: Any) -> object:
        return result


class Sets(ObjectWorkload):
    returns = list[str]


class Counters(ObjectWorkload):
    returns = int

    def _argument(self) -> int:
        return self.rng.randint(1, 3)


class Queues(ObjectWorkload):
    write, read = "enqueue", "dequeue"
    returns = str | None


class Banks(ObjectWorkload):
    """A client's accounts start at 0, so that it needs no set-up. The history adds enough that none is overdrawn."""

    write = "transfer"
    returns = dict[str, int]
    ACCOUNTS, AMOUNT_MAX = "abcde", 5

    def _argument(self) -> dict[str, object]:
        source, target = self.rng.sample(self.ACCOUNTS, 2)
        return {"from": source, "to": target, "amount": self.rng.randint(1, self.AMOUNT_MAX)}

    def _observed(self, call: PluginCall, result: dict[str, int]) -> dict[str, int]:
        return {name: WRITES_A_KEY * self.AMOUNT_MAX + result.get(name, 0) for name in [*self.ACCOUNTS, *result]}


class Lists(ObjectWorkload):
    write = read = "txn"
    returns = list[list[str]]

    def next(self, *, read_only: bool = False) -> PluginCall:
        appends = [not read_only and self.rng.random() < 0.5 for _ in range(self.rng.randint(1, 4))]
        steps = [["append" if it else "r", self._key(writes=it), self._argument() if it else None] for it in appends]
        return PluginCall("txn" if any(appends) else "rtxn", "", json.dumps(steps))

    def final_reads(self, change: Operation) -> Iterator[PluginCall]:
        for _, key, _ in json.loads(str(change.value)):
            yield PluginCall("rtxn", "", json.dumps([["r", key, None]]))

    def perform(self, client: Client, call: PluginCall) -> PluginAnswer:
        return super().perform(client, call._replace(op="txn"))

    def _observed(self, call: PluginCall, result: list[list[str]]) -> object:
        steps = json.loads(str(call.value))
        if len(result) != sum(kind == "r" for kind, _, _ in steps):
            raise ValueError("return one list for each 'r' step")
        lists = iter(result)
        return [[kind, key, next(lists) if kind == "r" else value] for kind, key, value in steps]


OBJECTS: dict[str, type[ObjectWorkload]] = {
    "set": Sets,
    "counter": Counters,
    "queue": Queues,
    "bank": Banks,
    LISTS: Lists,
}
