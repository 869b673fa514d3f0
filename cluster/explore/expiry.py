"""Writes items with a TTL beside the load, and checks that exactly the expired ones are deleted.

Each item is rewritten repeatedly, with a past expiry or with none. The last write decides: an expired item must
eventually be deleted, and one rewritten without an expiry must survive, even if a sweep was about to delete it.
"""

from __future__ import annotations

import asyncio
import math
from random import Random
from typing import Any, Final

import msgspec

from cluster.explore.database import TABLE, ExploringClient, SimulatedDatabase
from loadgen.dynamodb.schema import SORT

ATTRIBUTE: Final = "expires"
ITEMS: Final = 3
PAST_S: Final = 86_400
"""Age of an expiry time; exceeds any injected clock error."""

PAUSE_S: Final = (0.1, 2.0)
"""Between two writes of one item: sweeps come once a second."""

SETTING: Final = {"TableName": TABLE, "TimeToLiveSpecification": {"AttributeName": ATTRIBUTE, "Enabled": True}}

ANSWER_S: Final = 3.0
"""How long a client waits for the answer to a write before the item is written again."""


class ExpiringWrite(msgspec.Struct):
    """A write of an item: whether it expires, and its outcome (``ok``, ``refused``, ``unknown``, ``pending``)."""

    number: int
    sent_s: float
    expires: bool
    outcome: str = "pending"
    acknowledged_s: float = math.inf


class Expiring:
    """Writes items with and without a TTL, and checks that exactly the expired ones are deleted."""

    def __init__(self, database: SimulatedDatabase) -> None:
        self._database = database
        self.written: dict[str, list[ExpiringWrite]] = {f"expiring-{number}": [] for number in range(ITEMS)}
        self._missed = ""
        """The first item that a write found wrongly missing."""

    def start(self) -> None:
        """Start a background task for each item that rewrites it while the load is on."""
        for name in self.written:
            self._database.spawn(self._write_forever(name, Random(f"{self._database.sim.seed}/{name}")))

    async def _write_forever(self, name: str, rng: Random) -> None:
        writes = self.written[name]
        while True:
            await asyncio.sleep(rng.uniform(*PAUSE_S))
            now = self._database.sim.now
            waits = bool(writes) and writes[-1].outcome == "pending" and now - writes[-1].sent_s < ANSWER_S
            clients = [client for client in self._database.clients if not client.world.life.over]
            if self._database.rate and clients and not waits:
                writes.append(ExpiringWrite(len(writes), now, rng.random() < 0.5))
                client = rng.choice(clients)
                client.world.spawn(self._write(client, name, writes[-1]), "expiry-write")

    async def _write(self, client: ExploringClient, name: str, write: ExpiringWrite) -> None:
        item: dict[str, Any] = {**self._key(name), "v": {"S": str(write.number)}}
        if write.expires:
            item[ATTRIBUTE] = {"N": str(int(client.world.wall()) - PAST_S)}
        body = {"TableName": TABLE, "Item": item, "ReturnValues": "ALL_OLD"}
        status, answer = await client.carry_out("PutItem", body)
        *before, newest = self.written[name]
        if status == 200 and write is newest and "Attributes" not in msgspec.json.decode(answer) and not self._missed:
            wrong = misjudged(before, None, write.sent_s)
            self._missed = wrong and f"{name} {wrong}, as seen by write {write.number}"
        write.outcome = "ok" if status == 200 else "unknown" if status == 500 else "refused"
        if status == 200:
            write.acknowledged_s = self._database.sim.now

    def _key(self, name: str) -> dict[str, Any]:
        return {"pk": {"S": name}, **({"sk": {"S": SORT}} if self._database.profile.indexed else {})}

    def wrong(self, limit_s: float) -> str:
        """Poll until every item is correct; on timeout, describe one that is not. Advances time."""
        if self._missed:
            return self._missed
        database = self._database
        client = next(client for client in database.clients if not client.world.life.over)
        found: dict[str, str] = {}

        async def read(name: str) -> None:
            body = {"TableName": TABLE, "Key": self._key(name), "ConsistentRead": True}
            while found.get(name) != "":
                status, answer = await client.carry_out("GetItem", body)
                if status == 200:
                    item = msgspec.json.decode(answer).get("Item")
                    found[name] = misjudged(self.written[name], None if item is None else int(item["v"]["S"]))
                await client.world.sleep(0.2)

        for name in self.written:
            client.world.spawn(read(name), "expiry-read")
        deadline = database.sim.now + limit_s
        while database.sim.now < deadline and [found.get(name) for name in self.written] != [""] * ITEMS:
            database.sim.run_for(0.25)
        bad = (f"{name} {found.get(name, 'cannot be read')}" for name in self.written if found.get(name) != "")
        return next(bad, "")


def misjudged(writes: list[ExpiringWrite], there: int | None, asked_s: float = math.inf) -> str:
    """Describe why reading write number ``there`` (None: no item) is wrong; empty if it is valid. An unanswered write
    may take effect at any later time, and a slow one after its successor. A write acknowledged after ``asked_s``, the
    start of the read, may have followed the read."""
    last = next((one for one in reversed(writes) if one.outcome == "ok" and one.acknowledged_s <= asked_s), None)
    since_s = last.sent_s if last is not None else 0.0
    possible = [write for write in writes if write.outcome != "refused" and write.acknowledged_s >= since_s]
    if there is None:
        gone = last is None or any(write.expires for write in possible)
        return "" if gone else f"is gone, and its last write ({possible[-1].number}) has no expiry"
    if all(write.number != there for write in possible):
        return f"has what write {there} left, which was overwritten"
    return f"is there, and expired with write {there}" if writes[there].expires else ""
