"""A second region beside the explored cluster, and a table that becomes global under load and faults.

The first region runs the generated scenario. The second is small, and is cut off or loses power, fully or in part. The
global table has its own load and history, because its guarantees are weaker than those of the other table.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from functools import partial
from random import Random
from typing import Any, Final

import msgspec

from blackstart._shared.web.responses import Response
from cluster.explore.database import ITEM_BYTES, SimulatedDatabase
from cluster.explore.exchanges import MemoryExchange, Writer
from cluster.explore.scenario import OPS, Action, Scenario
from cluster.explore.side_loads.router_calls import ANSWER_S, RouterCalls
from cluster.gameday.checks import regions
from cluster.gameday.sending import perform
from cluster.node.config import NodeConfig, Region
from cluster.node.process import Node
from cluster.sim import deploy
from cluster.sim.world import SimWorld
from loadgen.dynamodb.global_table import LIMIT_S, make_global, read_regions
from loadgen.dynamodb.plan import OperationStream
from loadgen.dynamodb.schema import table_body
from loadgen.dynamodb.translate import teach
from loadgen.profiles import Profile
from reports.judges.checkers.evidence import History
from reports.rundir import CheckResult
from reports.rundir.history import Operation

TABLE: Final = "global"
HOME, FAR = "simulated-1", "simulated-2"
REGIONS: Final = (Region(HOME, ("a", "b", "c"), {FAR: 0.03}), Region(FAR, ("d", "e", "f"), {HOME: 0.03}))
PEERS: Final = [
    peer
    for peer in deploy.peers("def", storage_per_zone=1, roles=("router", "memds", "autoadmin"), clients=False)
    if peer.role == "storage" or peer.az == "d"
]
RATE: Final = 8.0
"""Operations a second in each region."""
KEYS: Final = 12


def draw(rng: Random) -> Action:
    """Generate a fault in the second region or on the link to it."""
    names, length = [peer.name for peer in PEERS], round(rng.uniform(0.2, 6), 3)
    kind = rng.randrange(6)
    if kind < 3:
        return Action("partition", 0, length, names, {"direction": rng.choice(["both", "outbound", "inbound"])})
    return Action("power-off", 0, length, names if kind == 3 else [rng.choice(names)], {"unsynced": "lose"})


def joined(config: NodeConfig) -> NodeConfig:
    """Add the second region and its peers to the configuration of a node of the first region."""
    return msgspec.structs.replace(config, peers=[*config.peers, *PEERS], regions=REGIONS)


class SecondRegion:
    """Runs a simulated second region and a global table with its load. Cluster inspection omits its nodes."""

    def __init__(
        self, cluster: SimulatedDatabase, scenario: Scenario, make_node: Callable[[SimWorld, NodeConfig], Node]
    ) -> None:
        self._scenario = scenario
        self._make_node = make_node
        self._cluster = cluster
        self.nodes: dict[str, Node] = {}
        self._calls = {HOME: RouterCalls(cluster.sim, cluster.nodes), FAR: RouterCalls(cluster.sim, self.nodes)}
        ops: Any = OPS
        self._profile = Profile(TABLE, "the same few items in both regions", ops, "uniform", ITEM_BYTES)
        self._history: list[Operation] = []
        self._made: asyncio.Task[bool]

    def start(self) -> None:
        """Start the second region's nodes, create the table, and add its replica shortly after the load begins."""
        cluster, sim = self._cluster, self._cluster.sim
        like = msgspec.structs.replace(joined(cluster.configs[0]), archive=None)
        places = [{"name": peer.name, "role": peer.role, "az": peer.az, "rack": peer.rack} for peer in PEERS]
        deploy.start(sim, self._run_node, [msgspec.structs.replace(like, **place) for place in places])
        for config in cluster.configs:
            for peer, seconds in joined(config).latencies().items():
                sim.network.set_distance(config.name, peer, seconds)
        sim.run(self._create(), LIMIT_S)
        self._made = sim.loop.create_task(self._add_replica())
        for region in self._calls:
            cluster.spawn(self._load(region))

    async def _run_node(self, world: SimWorld, config: NodeConfig) -> None:
        self.nodes[config.name] = self._make_node(world, config)
        await self.nodes[config.name].run()

    async def _create(self) -> None:
        while not self._cluster.sim.count("table-active", table=TABLE):
            await self._calls[HOME]("CreateTable", table_body(self._profile, TABLE, 1))
            await asyncio.sleep(0.2)

    async def _add_replica(self) -> bool:
        await asyncio.sleep(Random(f"{self._cluster.sim.seed}/replica").uniform(0, 1.5))
        return await make_global(self._calls, TABLE)

    async def _load(self, region: str) -> None:
        seed = self._cluster.sim.seed
        plan, rng = (
            OperationStream(self._profile, table=TABLE, keys=KEYS, seed=seed, writer=region),
            Random(f"{seed}/{region}"),
        )
        while True:
            await asyncio.sleep(rng.expovariate(RATE))
            if self._cluster.rate:
                self._cluster.spawn(self._attempt(plan))

    async def _attempt(self, plan: OperationStream) -> None:
        planned, region = plan.next(), plan.writer
        writer = Writer(self._history, self._cluster.now_ns, region, ITEM_BYTES, endpoint=region)
        exchange = MemoryExchange(writer, len(self._history), [planned])
        await perform(exchange, partial(self._send, region))
        teach(plan, planned, exchange.outcomes[0])

    async def _send(self, region: str, endpoint: int, api: str, body: bytes) -> Response:
        status, answer = await self._calls[region](api, msgspec.json.decode(body))
        return Response(status, {}, msgspec.json.encode(answer), keep_alive=True)

    def judge(self) -> list[CheckResult]:
        """Check that both regions converged on the last write of each item. Advances time."""
        sim = self._cluster.sim
        sim.run_for(ANSWER_S)
        if not sim.run(self._made, 20 * LIMIT_S):
            return [CheckResult(name=regions.NAME, result="failed", why="the replica never became ACTIVE")]
        read = sim.run(read_regions(self._calls, TABLE), 5 * LIMIT_S)
        agree = all(action.action != "clock-skew" for action in self._scenario.method)
        result = regions.check(History(self._history), read, clocks_agree=agree)
        return [result] if result.looked_at or result.findings else []
