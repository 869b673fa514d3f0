"""How long writes stand still: one writer for each partition, which sends a put when the last one is answered."""

from __future__ import annotations

import msgspec

from cluster.api import OPERATIONS, DataOperation
from cluster.explore.database import ITEM_BYTES, TABLE, ExploringClient
from loadgen.dynamodb.plan import PlannedOperation, key_name
from loadgen.dynamodb.translate import API, body_of
from tests.helpers.database import SimDatabase

EVERY_S = 0.01


class Writers:
    """Writes to every partition of the table's, until it is told to stop."""

    def __init__(self, database: SimDatabase) -> None:
        self.database = database
        self.pauses: dict[str, float] = {}
        """By group: the longest time from one acknowledged put to the next."""
        self.failed: list[str] = []
        """What puts were answered that did not succeed."""
        self.stopped = False  # to save time once nobody looks any more
        client = database.clients[0]
        starting = client.world.spawn(self._start(client), "writers")
        database.sim.run_until(starting.done, 5)

    async def _start(self, client: ExploringClient) -> None:
        operation, table = OPERATIONS["PutItem"], await client.routes.fetch_table(TABLE)
        assert isinstance(operation, DataOperation)
        assert table is not None
        for key in (key_name(number) for number in range(self.database.profile.keys)):
            body = msgspec.json.decode(body_of(PlannedOperation("put", TABLE, key, "first", None), ITEM_BYTES))
            command = operation.prepare(operation.check(body), table.schema)
            group = (await client.dispatch.route(table, command.key)).group
            if group not in self.pauses:
                self.pauses[group] = 0.0
                client.world.spawn(self._write(client, group, key), f"writer-{group}")

    async def _write(self, client: ExploringClient, group: str, key: str) -> None:
        sim, number = self.database.sim, 0
        last = sim.now
        while not self.stopped:
            number += 1
            planned = PlannedOperation("put", TABLE, key, f"pause-{group}-{number}", None)
            body = msgspec.json.decode(body_of(planned, ITEM_BYTES))
            status, answer = await client.carry_out(API["put"], body)
            if status != 200:
                self.failed.append(f"{group}: {status} {answer.decode()}")
                continue
            self.pauses[group] = max(self.pauses[group], sim.now - last)
            last = sim.now
            await client.world.sleep(EVERY_S)

    def longest_s(self) -> float:
        """The longest pause of any partition since the last time this was asked."""
        longest = max(self.pauses.values())
        self.pauses = dict.fromkeys(self.pauses, 0.0)
        return longest
