"""A million partitions in MemDS's tree, beside a sorted array, and in its nodes; and what routers ask of them."""

from __future__ import annotations

import asyncio
import gc
import sys
import time
from bisect import bisect_right
from collections.abc import Callable, Sequence
from random import Random
from typing import Any

import msgspec

from benchmarks.memds_fleet import ADMIN, FIRST, SECOND, MemdsFleet, large_table
from cluster.core.metadata.perkle import Entry, Perkle
from cluster.core.routing import Table
from cluster.node.config import NodeConfig
from cluster.node.metadata.routing_map import partitions_of
from cluster.node.process import Node
from cluster.sim.client import SimClient
from cluster.sim.deploy import deploy, peers
from cluster.sim.simulation import Simulation
from cluster.sim.world import SimWorld
from loadgen.dynamodb.schema import table_body
from loadgen.profiles import profile_named

TABLES, PARTITIONS_EACH = 100, 10_000
LOOKUPS = 200_000
SPLITS = 100
BATCH = 100
REQUESTS, RATE = 2500, 500
"""To one router, and a second."""


class SortedArray:
    """The peer: two lists and a binary search."""

    def __init__(self, rows: list[Entry]) -> None:
        self.keys, self.values = map(list, zip(*sorted(rows), strict=True))

    def floor(self, key: bytes) -> Entry:
        at = bisect_right(self.keys, key) - 1
        return self.keys[at], self.values[at]

    def update(self, new: dict[bytes, bytes]) -> None:
        for key, value in new.items():
            at = bisect_right(self.keys, key)
            self.keys.insert(at, key)
            self.values.insert(at, value)


def figures(runtime: str | None) -> dict[str, str]:
    """Times are the processor's. No real cluster is needed."""
    return _map() | _nodes() | _routers()


def _map() -> dict[str, str]:
    rng = Random(1)
    rows = [row for table in range(TABLES) for row in _rows(large_table(table, PARTITIONS_EACH, rng))]
    keys = [partitions_of(f"table-{rng.randrange(TABLES)}") + rng.randbytes(24) for _ in range(LOOKUPS)]
    tree, array = Perkle(rows), SortedArray(rows)
    assert all(tree.floor(key) == array.floor(key) for key in keys[:1000])
    tree.digest()  # digests count towards its size
    both, new = (tree, array), [{key: rows[0][1]} for key in keys[:SPLITS]]
    sizes = [_bytes_of(one) / len(rows) for one in both]
    rates = [1 / min(_each_s(one.floor, keys) for _ in range(3)) for one in both]
    splits = [_each_s(one.update, new) * 1e6 for one in both]
    return {
        f"bytes a partition, of {len(rows):,}": "Perkle tree {:.0f}, sorted array {:.0f}".format(*sizes),
        "look-ups a second": "Perkle tree {:,.0f}, sorted array {:,.0f}".format(*rates),
        "one more partition": "Perkle tree {:.0f} µs, sorted array {:.0f} µs".format(*splits),
    }


def _rows(table: Table) -> list[Entry]:
    return [(partitions_of(table.name) + part.start, msgspec.msgpack.encode(part)) for part in table.partitions]


def _bytes_of(thing: object) -> int:
    """With all that it refers to; nothing is shared within either structure."""
    return 0 if isinstance(thing, type) else sys.getsizeof(thing) + sum(map(_bytes_of, gc.get_referents(thing)))


def _each_s(work: Callable[[Any], object], arguments: Sequence[object]) -> float:
    gc.collect()
    began = time.process_time()
    for argument in arguments:
        work(argument)
    return (time.process_time() - began) / len(arguments)


def _nodes() -> dict[str, str]:
    """MemDS nodes in the simulator. The partitions are made up, so no leader reports on them."""
    with Simulation(1) as sim:
        fleet, rng = MemdsFleet(sim, TABLES, PARTITIONS_EACH), Random(2)
        sim.partition([SECOND], [ADMIN])  # it has only its peer

        def cost(name: str) -> str:
            before, began = fleet.sent[name], time.process_time()
            fleet.until_current(name)
            return f"{fleet.sent[name] - before:,} bytes, {time.process_time() - began:.3f} s on both sides"

        found = {"an empty node copies from the control plane": cost(FIRST), "and from a peer": cost(SECOND)}
        fleet.split()
        fleet.push(FIRST)
        found["a node is told of a split"] = cost(FIRST)
        for _ in range(SPLITS - 1):
            fleet.split()
        fleet.push(FIRST)
        fleet.until_current(FIRST)
        found[f"a node that missed {SPLITS} splits compares"] = cost(SECOND)
        batches = [[(rng.choice(fleet.tables).name, rng.randbytes(24)) for _ in range(BATCH)] for _ in range(200)]
        rate = BATCH / _each_s(lambda keys: sim.call(SECOND, "lookup", keys), batches)
        return found | {f"a node's look-ups a second, {BATCH} a message": f"{rate:,.0f}, the caller's work included"}


def _routers() -> dict[str, str]:
    """Counted in the simulator: a router's first requests to a table of 16 partitions, and its next ones."""

    async def run(world: SimWorld, config: NodeConfig) -> None:
        await Node(world, config).run()

    async def get(number: int) -> None:
        await asyncio.sleep(number / RATE)
        await client.call("GetItem", {"TableName": "load", "Key": {"pk": {"S": str(number)}}})

    async def load() -> None:
        await asyncio.gather(*map(get, range(REQUESTS)))
        await asyncio.sleep(0.1)

    found = {}
    with Simulation(1) as sim:
        deploy(sim, run, peers(clients=False))
        sim.run_for(5)
        client = SimClient(sim, "client-c", "router-c")
        sim.run(client.call("CreateTable", table_body(profile_named("gets"), "load", 16), 10))
        sim.run_for(5)
        for state in ("cold", "warm"):
            before = sim.call("memds-c", "status")
            sim.run(load())
            after = sim.call("memds-c", "status")
            each = [(after[what] - before[what]) / REQUESTS for what in ("lookups", "requests")]
            found[f"MemDS for each request to a {state} router"] = "{:.3f} look-ups in {:.3f} messages".format(*each)
    return found
