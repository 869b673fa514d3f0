"""The base of every simulated database: one table, clients that record a history, and replica inspection.

Clients reach the groups through the routers' code (routes, dispatch, operations) without HTTP, which covers most of a
router at a fifth of the cost. Transactions need a full router for coordination and recovery, so their clients run on a
router's node, call its services, and die with it. :class:`~cluster.explore.cluster.ExploredCluster` extends it
for explored scenarios, and the database of ``tests/sim`` for tests of drivers and seeded bugs.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Callable, Coroutine, Iterator
from functools import partial
from typing import Any, Final

import msgspec

from blackstart._shared.web.responses import Response
from cluster.api import OPERATIONS, DataOperation
from cluster.api.operation import CompositeOperation, Services
from cluster.core.errors import ApiError
from cluster.explore.exchanges import MemoryExchange, PairExchange, Writer
from cluster.gameday.sending import perform
from cluster.node.config import NodeConfig
from cluster.node.process import Node
from cluster.node.replicas.host import ReplicaHost
from cluster.node.replicas.replica import Replica
from cluster.node.router.dispatch import Dispatch
from cluster.node.router.node import Router
from cluster.node.routes import MapUnavailable, Routes
from cluster.node.rpc import Rpc, RpcError
from cluster.sim.simulation import Simulation
from cluster.sim.world import SimWorld
from cluster.wire import errors
from loadgen.dynamodb.plan import OperationStream, PlannedOperation, key_name, sweep
from loadgen.dynamodb.schema import table_body
from loadgen.dynamodb.translate import RecordedOutcome, teach
from loadgen.profiles import WRITES, Profile
from reports.rundir.history import Operation

TABLE: Final = "load"
ITEM_BYTES: Final = 120
VOTERS: Final = 3
KEYS_PER_SENDER: Final = 17
BARRIER_S: Final = 5.0
"""How long a group may take to have a leader that sets a barrier."""
DONE: Final = "is already"
"""Part of the control plane's error if a change is already in effect."""


class ExploringClient:
    """Sends and records the load of one node incarnation. ``router`` is the router whose node it shares, or None if it
    has its own node."""

    def __init__(
        self, database: SimulatedDatabase, world: SimWorld, config: NodeConfig, router: Router | None = None
    ) -> None:
        self.database = database
        self.world = world
        self.az = config.az
        self.reads_only = False
        self.services: Services | None = None
        if router is None:
            rpc = Rpc(world)
            self.routes = Routes(world, config, rpc)
            self.dispatch = Dispatch(world, config, rpc, self.routes)
        else:
            self.routes, self.dispatch, self.services = router.routes, router.dispatch, router.services
        lives = database.sim.nodes[config.name].lives
        self.writer = config.name if lives == 1 else f"{config.name}.{lives}"
        profile = database.profile
        self.plan = OperationStream(profile, table=TABLE, keys=profile.keys, seed=database.sim.seed, writer=self.writer)
        self._last = 0

    async def run(self) -> None:
        """Send requests at the configured load rate until cancelled."""
        self.database.clients.append(self)
        while True:
            rate = self.database.rate
            await self.world.sleep(self.world.rng.uniform(0.2, 1.8) / rate if rate else 0.05)
            if self.database.rate:
                self.world.spawn(self.attempt(*self.next()), "attempt")

    def next(self) -> tuple[PlannedOperation, ...]:
        """The next request: an operation, or two conditional puts in one transaction."""
        if self.database.pairs and not self.reads_only and self.world.rng.random() < self.database.pairs:
            return self._pair()
        planned = self.plan.next()
        while self.reads_only and planned.op != "get":
            planned = self.plan.next()
        return (planned,)

    def _pair(self) -> tuple[PlannedOperation, ...]:
        keys = self.database.profile.keys
        first = self.world.rng.randrange(0, keys)
        second = (first + self.world.rng.randrange(1, keys)) % keys
        return tuple(self.plan.conditional_put(key_name(index)) for index in (first, second))

    async def attempt(self, *planned: PlannedOperation) -> RecordedOutcome:
        """Send one operation, or two as a transaction, and record them in the history; return the last outcome."""
        database, indexed = self.database, self.database.profile.indexed
        writer = Writer(database.history, database.now_ns, self.writer, ITEM_BYTES, self.az, indexed=indexed)
        kind = MemoryExchange if len(planned) == 1 else PairExchange
        exchange = kind(writer, self._last + 1, planned)
        self._last += len(planned)
        await perform(exchange, partial(self._send, exchange.operation))
        for one, outcome in zip(planned, exchange.outcomes, strict=True):
            if outcome.outcome == "ok":
                database.succeeded[one.op] += 1
            teach(self.plan, one, outcome)
        return exchange.outcomes[-1]

    async def _send(self, planned: PlannedOperation, endpoint: int, api: str, body: bytes) -> Response:
        request = msgspec.json.decode(body)
        if planned.op == "twrite" and self.database.tokens:
            request["ClientRequestToken"] = f"{self.writer}-{self._last}"
        status, answer = await self.carry_out(api, request)
        return Response(status, {}, answer, keep_alive=True)

    async def carry_out(self, name: str, body: Any) -> tuple[int, bytes]:
        """Execute one API request and return the response's HTTP status and body."""
        operation = OPERATIONS[name]
        try:
            if isinstance(operation, CompositeOperation):
                assert self.services is not None, "only routers coordinate transactions"
                return 200, await operation.plan(operation.check(body), self.services)
            assert isinstance(operation, DataOperation)
            checked = operation.check(body)
            table = self.routes.table(TABLE)
            if table is None or table.stale:
                table = await self.routes.fetch_table(TABLE)
            if table is None:
                return 503, b"{}"
            command = operation.prepare(checked, table.schema)
            return 200, operation.respond(command, await self.dispatch.run(table, command))
        except ApiError as error:
            return errors.error_status(error), errors.error_body(error)
        except MapUnavailable:
            return 503, b"{}"


class SimulatedDatabase:
    """Base class of simulated clusters with one table and clients that record a history. Subclasses deploy nodes."""

    def __init__(self, seed: int, profile: Profile, pairs: float = 0.0) -> None:
        self.sim = Simulation(seed)
        self.profile = profile
        self.pairs = pairs
        """The share of arrivals that are two conditional puts in one transaction; only routers can send these."""
        self.tokens = False
        """Whether the write transactions of the workload have a client token."""
        self.nodes: dict[str, Node] = {}
        self.clients: list[ExploringClient] = []
        self.history: list[Operation] = []
        self.succeeded: Counter[str] = Counter()
        """Operations that were answered with success, by kind."""
        self.rate = 0.0
        """Operations per second and client."""
        self.configs: list[NodeConfig] = []
        self._tasks: list[asyncio.Task[None]] = []

    def spawn(self, work: Coroutine[Any, Any, None]) -> None:
        """Run a background task that belongs to no node."""
        self._tasks.append(self.sim.loop.create_task(work))

    def now_ns(self) -> int:
        return int(self.sim.now * 1e9)

    def acknowledged(self) -> int:
        """Writes acknowledged so far."""
        return sum(self.succeeded[op] for op in WRITES)

    # --- setting up ---

    def start_clients(self) -> None:
        """Start every client that is configured. The load stays off."""
        for config in self.configs:
            if config.role == "client":
                self.sim.add_node(config.name, self._client_factory(config))
        self.sim.run_for(0.1)

    def _client_factory(self, config: NodeConfig) -> Callable[[SimWorld], Any]:
        return lambda world: ExploringClient(self, world, config).run()

    def ask_for_table(self, partitions: int) -> bool:
        """Send CreateTable for the load's table; return whether the control plane accepted it, now or earlier."""
        body = table_body(self.profile, TABLE, partitions)
        return self.ask_control("CreateTable", OPERATIONS["CreateTable"].check(body))

    def ask_control(self, name: str, request: Any) -> bool:
        """Send an operation to the control plane; return whether a node executed it, now or earlier."""
        for node in [config.name for config in self.configs if config.role == "autoadmin"]:
            try:
                self.sim.call(node, "control", (name, request))
                return True
            except RpcError as error:
                # Refused because it is done already: the answer to an earlier request was lost.
                if error.code == "api-error" and (
                    error.detail[0] == "ResourceInUseException" or DONE in error.detail[1]
                ):
                    return True
        return False

    # --- inspection ---

    def host(self, name: str) -> ReplicaHost | None:
        """A node's replica host; None for roles without replicas."""
        host = getattr(self.nodes[name].role, "host", None) if name in self.nodes else None
        return host if isinstance(host, ReplicaHost) else None

    def hosts(self) -> Iterator[ReplicaHost]:
        """Yield the replica host of each running node, in deployment order."""
        for name in self.sim.running():
            host = self.host(name)
            if host is not None:
                yield host

    def by_group(self) -> dict[str, list[Replica]]:
        """The replicas on running nodes, by replication group."""
        found: dict[str, list[Replica]] = {}
        for host in self.hosts():
            for replica in host.replicas.values():
                found.setdefault(replica.spec.group, []).append(replica)
        return found

    def digests(self) -> dict[str, list[dict[str, Any]]]:
        """The digest of every replica of the tables' groups at one barrier each."""
        found: dict[str, list[dict[str, Any]]] = {}
        for group in [name for name, replicas in self.by_group().items() if replicas[0].spec.table]:
            if all(replica.inactive for replica in self.by_group().get(group, ())):
                continue
            leader, slot = self._barrier(group)
            members = [m.node for m in leader.group.config.voters]
            found[group] = [self.sim.call(m, "digest", {"group": group, "slot": slot}, 10) for m in members]
        return found

    def _barrier(self, group: str) -> tuple[Replica, int]:
        """Have a group's leader log a barrier; return the leader and slot. Retries, as leadership may be moving."""
        deadline = self.sim.now + BARRIER_S
        while True:
            refused = RpcError("not-leader", group)
            for replica in [replica for replica in self.by_group()[group] if replica.serving]:
                try:
                    return replica, self.sim.call(replica.host.name, "barrier", {"group": group})["slot"]
                except RpcError as error:
                    refused = error
            if self.sim.now > deadline:
                raise refused
            self.sim.run_for(0.1)

    def preload(self, limit_s: float) -> None:
        """Put every key."""
        keys = [key_name(index) for index in range(self.profile.keys)]
        self._each([PlannedOperation("put", TABLE, key, f"preloaded.{key}", None) for key in keys], limit_s)

    def sweep(self, limit_s: float) -> None:
        """Read every key strongly, retrying until success, including those of transactions."""
        self._each(list(sweep(TABLE, self.profile.keys, workload=self.profile.workload)), limit_s)

    def _each(self, operations: list[PlannedOperation], limit_s: float) -> None:
        """Send operations from one client, many of them concurrently. Writes are not retried: values are unique."""
        client = next(client for client in self.clients if not client.world.life.over)
        left = iter(operations)

        async def send() -> None:
            for planned in left:
                while (await client.attempt(planned)).outcome != "ok" and planned.op not in WRITES:
                    await client.world.sleep(0.05)

        senders = [client.world.spawn(send(), "sweep") for _ in range(1 + self.profile.keys // KEYS_PER_SENDER)]
        self.sim.run_until(lambda: all(sender.done() for sender in senders), limit_s)


def is_whole(replicas: list[Replica], voters: int, lag: int = 0) -> bool:
    """Whether a group has one leader and ``voters`` voters, all present, undamaged and at most ``lag`` slots behind."""
    leaders = [r for r in replicas if r.serving or (r.inactive and r.leading)]
    if len(leaders) != 1 or leaders[0].group.config.joint:
        return False
    wanted = [m.replica for m in leaders[0].group.config.voters]
    slot = leaders[0].applied - lag
    ready = [r for r in replicas if r.spec.replica in wanted and r.applied >= slot and not r.damaged]
    return len(wanted) == voters == len(ready)
