"""The server of an embedded cluster: handles client and control requests until it is stopped.

It is single-threaded. The simulation runs while no control request is pending. A request to inject or revert a fault is
handled between two simulation steps, and may itself advance the simulation.
"""

from __future__ import annotations

import contextlib
import os
import secrets
import sys
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import msgspec

from blackstart._shared.heap import keep_heap_small, release_memory
from blackstart._shared.home import write_private
from blackstart.errors import InputError, PlatformError
from cluster.api.accounts import account_of
from cluster.embedded.door import Door
from cluster.embedded.gate import Way
from cluster.embedded.live import LiveSimulation, client_of
from cluster.embedded.sockets import LOOPBACK
from cluster.embedded.web import Desk, WaitingRequest
from cluster.gameday.simulated.scrub import SimReader
from cluster.node.config import Limits, Peer, load
from cluster.node.metrics import NodeMetrics, scraped
from cluster.node.process import Node
from cluster.node.router.node import Router
from cluster.runtime import embedded, state
from cluster.serve.accounts import Accounts
from cluster.serve.answers import BadRequests
from cluster.serve.condition import LOOK_S as GLANCE_S
from cluster.serve.condition import Condition
from cluster.serve.witness import Witness
from cluster.sim.collector import rare_collections
from cluster.sim.deploy import grow, start
from cluster.sim.objects import ROLE
from cluster.sim.simulation import ConditionNotMet, NodeBug
from cluster.store.memory import DISK_BYTES

if TYPE_CHECKING:
    from cluster.gameday.plants import Planted
    from cluster.node.config import NodeConfig
    from cluster.runtime.state import ClusterState
    from cluster.serve.ad_hoc import FaultsByHand
    from cluster.sim.world import SimWorld

START_S: Final = 30.0
DROP_S: Final = 20.0
"""How long dropping an account waits for a control plane leader: longer than any election takes."""
LOOK_S: Final = 0.5
"""Interval for reverting expired faults and writing node events."""
RESTART_S: Final = 1.0
"""Until a node that crashed is started again. Without a pause, one that crashes at its start would stop the clock."""
IN_FLIGHT_S: Final = 0.001
"""Delay before a fault, so that even the first finds syncs in flight."""
SEED_BITS: Final = 32
DROPS_PER_COLLECTION: Final = 192
"""A removed replica leaves tens of kilobytes of cyclic garbage, and automatic collections are rare here
(:mod:`cluster.sim.collector`)."""
COLLECT_EVERY_S: Final = 120.0
"""Every closed connection leaves cyclic garbage, too."""
COLLECT_AFTER_S: Final = 3.0
"""Until a second collection, for the replicas that reports and the archiver still held at the first."""
ARCHIVE_BYTES: Final = 64 << 30
"""The most that a topology allows: the machine's memory ends first."""
LIMITS: Final = Limits(
    log_segment_bytes=2 << 20, checkpoint_log_bytes=1 << 20, tail_step_bytes=64 << 10, tail_steps=8,
    checkpoint_s=1.0, flush_bytes=1 << 20, cache_bytes=2 << 20, open_trees=32, new_partitions_per_s=0,
)  # fmt: skip
"""A fraction of what real nodes keep of their logs and rows, since all of this is in the memory of one process. Test
suites create tables as fast as they can."""

_to_json = msgspec.json.Encoder(enc_hook=str).encode


class Wishes(NamedTuple):
    """Server options that are not in the cluster record."""

    disks: Path | None = None
    """Where the nodes' disks are kept."""
    listen: str = LOOPBACK
    """The bind address for clients and the control API."""
    control_port: int = 0
    region_port: int = 0
    """The port of the regional endpoint."""
    token: str = ""
    """The control API's token; generated if empty."""
    keep: Callable[[ClusterState], None] | None = None
    """Called with the record when nodes are added, before they have disks."""
    seeds: Sequence[dict[str, Any]] = ()
    """For the cluster's own account, as :mod:`blackstart.seed_files` packs them."""


NO_WISHES: Final = Wishes()


class Service:
    """Runs an embedded cluster in this process and serves it to clients. Use as a context manager."""

    def __init__(self, record: ClusterState, planted: Planted | None = None, wishes: Wishes = NO_WISHES) -> None:
        self.record = record
        self.running: dict[str, Node] = {}
        self._metrics: dict[str, NodeMetrics] = {}
        self._configs: list[NodeConfig] = []
        self._drops = 0
        self.ended = False
        """Set to stop the server."""
        self._planted = planted
        self._wishes = wishes
        self.sim = LiveSimulation(secrets.randbits(SEED_BITS), wishes.disks)
        self.sim.programs = self.running
        self.condition = Condition(self.sim, self.running, self._let_run)
        self._faults: FaultsByHand | None = None
        routers = [node.name for node in record.nodes.values() if node.role == "router"]
        self.accounts = Accounts(self.sim, self.running, self._let_run, record)
        self.requests = BadRequests(self.sim, routers, record.access_key, self.accounts.calls)
        self.witness = Witness(self.sim, self.running, self._let_run) if record.topology.any_credentials else None
        """Only with ``any_credentials``, as in tests."""
        self.desk: Desk

    def __enter__(self) -> Service:
        return self

    def __exit__(self, *_: object) -> None:
        self.sim.close()

    @property
    def faults(self) -> FaultsByHand:
        """The fault injector, imported on first use: most test clusters never need it."""
        if self._faults is None:
            from blackstart.nodes import NodeRef
            from cluster.gameday.planning.prepare import in_regions
            from cluster.serve.ad_hoc import FaultsByHand

            nodes = [NodeRef(n.name, n.role, n.az, n.rack, n.address) for n in self.record.nodes.values()]
            nodes = in_regions(nodes, self.record.topology)
            self._faults = FaultsByHand(self.sim, nodes, self.running, self.record.directory, self.condition)
        return self._faults

    def expect_faults(self) -> None:
        """Enable simulated fsync latency on all disks. Only faults need it, and it makes a put 10 % costlier."""
        for node in self.sim.nodes.values():
            node.disk.time_syncs(True)
        self._let_run(IN_FLIGHT_S, lambda: False)

    def start(self) -> None:
        """Start the cluster and wait until it is available. See :mod:`cluster.runtime.embedded` for access."""
        record, sim = self.record, self.sim
        keep_heap_small()
        configs = [load(record.config_of(name).read_bytes()) for name in record.nodes]
        replace = msgspec.structs.replace
        self._configs = [replace(it, limits=replace(LIMITS, memory_bytes=it.limits.memory_bytes)) for it in configs]
        storage_bytes = max(DISK_BYTES, record.topology.disks.storage)  # earlier releases may have stored that much
        start(sim, self._run_node, self._configs, {"storage": storage_bytes, ROLE: ARCHIVE_BYTES})
        for node in sim.nodes.values():
            node.disk.time_syncs(self._wishes.disks is not None)  # real syncs that overlap share a round
        # Time is virtual until go_live(), so elections and an earlier process's leases cause no real wait.
        if lacking := self.condition.wait_until_served(START_S):
            raise PlatformError(f"the cluster does not serve {START_S:g} s after its start: {lacking}")
        wishes = self._wishes
        if wishes.seeds:
            self._seed()
        routers = {az: router.name for az in record.endpoints if (router := record.published_router(az)) is not None}
        home = record.topology.zones_by_region[record.topology.region]
        ways_in = [Way(client_of(az), router) for az, router in routers.items() if az in home]
        region = sim.publish_any(ways_in, wishes.region_port, wishes.listen)  # before others take that port
        endpoints = {
            az: f"http://127.0.0.1:{self._publish(client_of(az), router, record.port_of(az) or 0)}"
            for az, router in routers.items()
        }
        door = Door(sim, sim.pace, record.id, bytes.fromhex(record.key))
        token = wishes.token or secrets.token_urlsafe(24)
        self.desk = Desk(sim.loop, sim.pace, token, port=wishes.control_port, address=wishes.listen, open_paths=("/",))
        sim.go_live()
        ways = embedded.Ways(
            os.getpid(), embedded.started_at(os.getpid()), self.desk.port, self.desk.token, door.port, endpoints,
            f"http://127.0.0.1:{region}",
        )  # fmt: skip
        write_private(embedded.ways_of(record), msgspec.json.encode(ways))

    def _seed(self) -> None:
        from cluster.serve.seeding import Seed, seed

        tables = self.accounts.tables(self.record.access_key)
        kept = tables.names()  # from an earlier start with --data
        seed(tables, msgspec.convert(self._wishes.seeds, list[Seed]), spared=kept)

    def start_added(self) -> list[str]:
        """Reload the cluster's stored record and start the nodes that are new in it; return their names."""
        self.record = state.load(self.record.id) or self.record
        added = [Peer(**it.as_added_peer()) for it in self.record.nodes.values() if it.name not in self.sim.nodes]
        if self._wishes.keep is not None:
            self._wishes.keep(self.record)
        grow(self.sim, self._run_node, self._configs, added)
        if self._faults is not None:
            self._faults.include(added)
        return [peer.name for peer in added]

    def _publish(self, place: str, router: str, port: int) -> int:
        """Expose a router on ``port``, or on a free port if that is 0 or in use."""
        try:
            return self.sim.publish(place, router, port, self._wishes.listen)
        except OSError:
            return self.sim.publish(place, router, 0, self._wishes.listen)

    async def _run_node(self, world: SimWorld, config: NodeConfig) -> None:
        node = self.running[config.name] = Node(world, config)
        if self._planted is not None:
            self._planted.module.install(node)
        if self.witness is not None:
            self.witness.watch(node)
        self.accounts.watch(node)
        if isinstance(node.role, Router):
            node.role.api_faults.admits = self.requests.admits
        self._metrics[config.name] = NodeMetrics(node)
        await node.run()
        self.condition.begun(node)

    def run(
        self, respond: Callable[[Service, WaitingRequest], tuple[int, Any]], ended: Callable[[], bool] = lambda: False
    ) -> None:
        """Serve until stopped or until ``ended()`` is true. ``respond`` handles the admin API."""
        self.sim.loop.call_later(COLLECT_EVERY_S, self._collect, context=self.sim.loop.harness)
        with rare_collections():
            while not (self.ended or ended()):
                faults = self._faults
                self._let_run(LOOK_S if faults is None else min(LOOK_S, max(0.0, faults.next_end_s() - self.sim.now)))
                while self.desk:
                    asked = self.desk.take()
                    asked.answer(*respond(self, asked))
                if faults is not None:
                    faults.heal_overdue()
                self._keep_events()
            self._let_run(0.0)  # send the last response

    def _collect(self) -> None:
        release_memory()
        self.sim.loop.call_later(COLLECT_EVERY_S, self._collect, context=self.sim.loop.harness)

    def _let_run(self, seconds: float, until: Callable[[], bool] | None = None) -> None:
        """Run the simulation for ``seconds``, or until ``until()`` holds (default: a control request arrives)."""
        try:
            with contextlib.suppress(ConditionNotMet):
                self.sim.run_until(until or self.desk.__bool__, seconds)
        except NodeBug as bug:  # treat it as a process crash, followed by a supervisor's restart
            print(f"{bug}", file=sys.stderr, flush=True)
            self.sim.crash(bug.node, lose_unsynced=False)
            lives = self.sim.nodes[bug.node].lives
            self.sim.loop.call_later(RESTART_S, self._restart, bug.node, lives, context=self.sim.loop.harness)

    def _restart(self, name: str, lives: int) -> None:
        if self.sim.nodes[name].lives == lives:  # else the end of a fault has booted it
            self.sim.restart(name)

    def _keep_events(self) -> None:
        """Append node events to the same files as other runtimes do."""
        lines: dict[str, list[bytes]] = {}
        for event in self.sim.take_events() if self._faults is None else self._faults.take_events():
            lines.setdefault(str(event["node"]), []).append(_to_json(event) + b"\n")
            self._drops += event["event"] == "replica-destroyed"
        if self._drops >= DROPS_PER_COLLECTION:
            self._drops = 0
            release_memory()
            self.sim.loop.call_later(COLLECT_AFTER_S, release_memory, context=self.sim.loop.harness)
        for node, said in lines.items():
            with contextlib.suppress(OSError), self.record.events_of(node).open("ab") as file:
                file.writelines(said)

    def forget(self, access_key: str) -> None:
        """Discard the recorded calls and history of an access key."""
        self.accounts.calls.forget(access_key)
        if self.witness is not None:
            self.witness.forget(access_key)

    def drop_account(self, access_key: str) -> int:
        """Drop all tables of an access key and return their number. Raises :class:`PlatformError`."""
        if access_key == self.record.access_key:
            raise InputError("that is the cluster's own key", hint="Its tables are deleted one by one.")
        self.accounts.resume_ttl(access_key)
        return sum(self._drop_in(region, access_key) for region in self.condition.regions)

    def _drop_in(self, region: str, access_key: str) -> int:
        end, problem = self.sim.now + DROP_S, "the control plane has no leader"
        while (left_s := end - self.sim.now) > 0:
            if (acting := self.condition.acting(region)) is not None:
                answer = self.sim.ask(acting[0], "drop-account", {"account": account_of(access_key)}, left_s)
                self._let_run(left_s + LOOK_S, answer.done)
                error = answer.exception() if answer.done() else None
                if answer.done() and error is None:
                    return int(answer.result())
                problem = f"{acting[0]} answered {error}" if error is not None else f"{acting[0]} did not answer"
            self._let_run(GLANCE_S, lambda: False)
        off = [name for name, node in self.sim.nodes.items() if node.state != "running"]
        raise PlatformError(
            f"the tables could not be dropped within {DROP_S:g} s: {problem}",
            hint=f"End all faults first. Nodes down: {', '.join(off)}." if off else "End all faults first.",
        )

    def judge(self, access_key: str) -> dict[str, Any]:
        """Check an account's requests for duplicate writes, lost writes and stale reads. Raises ``PlatformError``."""
        if self.witness is None:
            raise InputError("requests are not recorded", hint="Start blackstart serve with --accept-any-credentials.")
        return self.witness.judge(access_key)._asdict()

    def archive(self) -> SimReader:
        """A reader of the cluster's archive, from which scrubs rebuild a reference copy of the data."""
        if ROLE not in self.sim.nodes:
            raise InputError("this cluster has no archive", hint="The topology 'small' has one.")
        if self.sim.nodes[ROLE].state != "running":
            raise PlatformError(f"the archive is {self.sim.nodes[ROLE].state}")
        return SimReader(self.sim)

    def metrics(self) -> bytes:
        """Prometheus metrics of the running nodes."""
        return scraped(it for name, it in self._metrics.items() if self.sim.nodes[name].state == "running")

    def about(self) -> dict[str, Any]:
        """The cluster's id, region and node states, which the control API serves without a token."""
        states = {name: node.state for name, node in self.sim.nodes.items()}
        return {"schema": 1, "cluster": self.record.id, "region": self.record.topology.region, "nodes": states}
