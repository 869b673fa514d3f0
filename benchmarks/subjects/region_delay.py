"""From a write's acknowledgement in one region to a strong read that sees it in the other, less the link's latency."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Mapping

from benchmarks.subjects.stream_delay import percentiles
from benchmarks.targets import Blackstart
from cluster import topology
from cluster.gameday.evidence.stream import calls_to
from cluster.gameday.simulated.stream_reading import calls_by
from cluster.node.config import Peer
from cluster.node.process import Node
from cluster.sim.client import SimClient
from cluster.sim.deploy import deploy
from cluster.sim.simulation import Simulation
from loadgen.dynamodb.global_table import make_global
from loadgen.dynamodb.schema import table_body
from loadgen.dynamodb.streams.consumer import Call
from loadgen.profiles import profile_named

TOPOLOGY = topology.load("two-regions")
LINK_S = TOPOLOGY.links[0].latency
TABLE = "bench"
WRITES = 300


def figures(runtime: str | None) -> dict[str, str]:
    """One write at a time. The reads that look for it are part of the figure."""
    with Blackstart(runtime, TOPOLOGY.name, partitions=1).running() as running:
        calls = {region: calls_to(running.cluster, region) for region in TOPOLOGY.zones_by_region}
        real = asyncio.run(_delays(calls, time.perf_counter))
    what = "from a write's acknowledgement until the other region shows it, less the link's latency"
    return {what: percentiles(real), "the same in the simulator": percentiles(_simulated())}


def _simulated() -> list[float]:
    with Simulation(1) as sim:
        peers = [Peer(node.name, node.role, node.az, node.rack, "") for node in TOPOLOGY.nodes()]
        deploy(sim, lambda world, config: Node(world, config).run(), peers, regions=TOPOLOGY.told_regions())
        sim.run_for(2)
        zones = {region: azs[0] for region, azs in TOPOLOGY.zones_by_region.items()}
        calls = {region: calls_by([SimClient(sim, f"client-{az}", f"router-{az}")]) for region, az in zones.items()}

        async def measure() -> list[float]:
            await calls[TOPOLOGY.region]("CreateTable", table_body(profile_named("puts"), TABLE, 1))
            return await _delays(calls, lambda: sim.now)

        return sim.run(measure(), 120)


async def _delays(calls: Mapping[str, Call], now: Callable[[], float]) -> list[float]:
    if not await make_global(calls, TABLE):
        raise RuntimeError("the table did not become global")
    near, far = calls.values()
    delays = []
    for number in range(WRITES):
        key = {"pk": {"S": f"k{number}"}}
        status, answer = await near("PutItem", {"TableName": TABLE, "Item": {**key, "v": {"S": "x" * 890}}})
        if status != 200:
            raise RuntimeError(f"PutItem: {answer}")
        acknowledged = now()
        await asyncio.sleep(0.9 * LINK_S)
        while "Item" not in (await far("GetItem", {"TableName": TABLE, "Key": key, "ConsistentRead": True}))[1]:
            if now() - acknowledged > 30:
                raise RuntimeError("a write did not reach the other region")
        delays.append(now() - acknowledged - LINK_S)
    return delays
