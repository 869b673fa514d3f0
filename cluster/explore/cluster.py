"""A small simulated cluster with a table, clients that record a history, and invariant checks."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from typing import Any, Final

import msgspec

from cluster.api import OPERATIONS
from cluster.core.formats import NEWEST, OLDEST
from cluster.core.paxos.configuration import Member
from cluster.core.paxos.quorum import Quorum
from cluster.core.transactions import ENSURE_LEDGER, LEDGER
from cluster.explore.database import ITEM_BYTES, TABLE, VOTERS, ExploringClient, SimulatedDatabase, is_whole
from cluster.explore.expiry import SETTING, Expiring
from cluster.explore.scenario import Scenario
from cluster.explore.side_loads import backups, budgets
from cluster.explore.side_loads.api import ApiWorkload
from cluster.explore.side_loads.regions import SecondRegion, joined
from cluster.explore.side_loads.scrub_rate import ScrubRate
from cluster.explore.side_loads.secrecy import Secrecy
from cluster.explore.side_loads.streams import Streaming
from cluster.gameday.plants import Planted
from cluster.node.config import LeaseTiming, Limits, NodeConfig, Peer, ScrubConfig, SlownessConfig
from cluster.node.control.catalog import SYSTEM_GROUP, Catalog
from cluster.node.control.node import ControlPlaneNode
from cluster.node.control.state import ControlState
from cluster.node.process import Node
from cluster.node.replicas.host import ReplicaHost
from cluster.node.router.node import Router
from cluster.node.router.services import SERVED
from cluster.node.rpc import RpcError
from cluster.sim.deploy import ARCHIVE, deploy
from cluster.sim.disk import DiskProfile
from cluster.sim.invariants import Invariants
from cluster.sim.network import LinkProfile
from cluster.sim.probes import Probes
from cluster.sim.releases.older import read_only_up_to
from cluster.sim.simulation import ConditionNotMet
from cluster.sim.world import SimWorld
from loadgen.profiles import Profile
from reports.rundir import IndexRows, Scrub

DEPLOY_S: Final = 30.0
SEGMENT_SPAN_MS: Final = 1500
"""Maximum time span of an archived segment. With the default, a scenario would end before its first segment."""
IMPATIENT: Final = SlownessConfig(factor=3.0, after_s=1.0)
SCRUB_EVERY_S: Final = 1.5
LAG_SLOTS: Final = 16
"""How far a healthy follower may be behind under load."""
SMALL_HOLD_BYTES: Final = 20_000
SPOOL_SHARES: Final = (0.0, 2e-5, 0.5)
"""No spool, one that is full after some kilobytes, and a real node's."""
SMALL_LIMITS: Final = Limits(
    log_segment_bytes=16 * 1024, checkpoint_s=0.7, checkpoint_log_bytes=3000, tail_step_bytes=1500, tail_steps=2,
    snapshot_rows=3, parent_linger_s=0.5,
)  # fmt: skip
"""Limits that seconds of light load reach, so that trimming, snapshots and new log segments are explored too."""


class TableRequest(msgspec.Struct):
    """A table request and its outcome: ``pending``, ``ok``, ``refused`` or ``unknown``."""

    table: str
    operation: str
    sent_s: float
    outcome: str = "pending"


class ExploredCluster(SimulatedDatabase):
    """The simulated cluster in which a scenario runs. Use as a context manager; deployment errors propagate."""

    def __init__(self, scenario: Scenario, planted: Planted | None = None) -> None:
        ops: Any = scenario.ops
        profile = Profile(
            "explored", "as the seed drew it", ops, "uniform", ITEM_BYTES, keys=scenario.keys,
            workload=scenario.transactions, indexed=scenario.indexed, streamed=scenario.streamed,
            encrypted=scenario.born_encrypted,
        )  # fmt: skip
        super().__init__(scenario.seed, profile, scenario.pairs)
        self.scenario = scenario
        self.tokens = scenario.tokens
        self.planted = planted
        self.probes = self.sim.probes = Probes()
        self.scrub_rate = ScrubRate(self.sim, scenario.scrub_bytes_per_s)
        if scenario.scrub_bytes_per_s:
            self.probes.listeners.append(self.scrub_rate)
        self.older = set(scenario.older if scenario.upgrade else ())
        """Nodes that have the release before."""
        self.first_format = max(scenario.format, OLDEST) if scenario.upgrade else NEWEST
        self.watch = Invariants(self.sim)
        self.index_rows: IndexRows | None = None
        """The index contents, read after the cluster has settled."""
        self.scrub: Scrub | None = None
        """The comparison of the replicas with their archived log, after the cluster has settled."""
        self.requests: list[TableRequest] = []
        """Control-plane requests for tables other than the load's, with outcomes."""
        self.expiring = Expiring(self) if scenario.expiry else None
        self.restores = backups.ExploredRestores(self, self._catalog) if scenario.backups and scenario.archive else None
        self.api = ApiWorkload(self) if scenario.api else None
        self.secrecy = Secrecy(self) if scenario.born_encrypted else None
        self.streaming = Streaming(self) if scenario.streamed else None
        self.second_region = SecondRegion(self, scenario, self.watched_node) if scenario.regions else None

    def deploy(self, meanwhile: Callable[[], None] = lambda: None) -> None:
        """Start the cluster, make the table, start the clients. The load stays off. ``meanwhile`` is called as the
        nodes start."""
        scenario, sim = self.scenario, self.sim
        peers = [
            Peer(name, role, az, rack, f"198.18.0.{16 + at}")
            for at, (name, role, az, rack) in enumerate(scenario.nodes())
        ]
        peers += [
            Peer(name, role, az, rack, f"198.18.0.{64 + at}")
            for at, (name, role, az, rack) in enumerate(scenario.client_nodes())
        ]
        timing = LeaseTiming(scenario.lease_s, scenario.renewal_s)
        archive, limits = msgspec.structs.replace(ARCHIVE, span_ms=SEGMENT_SPAN_MS), Limits()
        if scenario.small_limits:
            spool = SPOOL_SHARES[scenario.seed % len(SPOOL_SHARES)]
            archive = msgspec.structs.replace(archive, hold_bytes=SMALL_HOLD_BYTES, spool_share=spool)
            limits = SMALL_LIMITS
        if self.restores is not None:
            limits = msgspec.structs.replace(limits, **backups.LIMITS)
        slow = IMPATIENT if scenario.impatient else None
        self.configs = deploy(
            sim,
            self.run_node,
            peers,
            timing=timing,
            archive=archive,
            limits=msgspec.structs.replace(limits, **scenario.knobs),
            scrub=ScrubConfig(scenario.scrub_bytes_per_s, SCRUB_EVERY_S),
            format=self.first_format,
            slow=slow,
            capacity=budgets.capacity_of(scenario),
            disks={"storage": scenario.disk_bytes},
        )
        self._weather()
        meanwhile()
        expected = sum(1 for peer in peers if peer.role != "client")
        sim.run_until(lambda: sim.count("ready") >= expected, DEPLOY_S)
        self._create_table()
        self._start_workloads()

    def _start_workloads(self) -> None:
        self.start_clients()
        if self.scenario.preloaded:
            self.preload(DEPLOY_S)
        if self.expiring is not None:
            self.expiring.start()
        if self.streaming is not None:
            self.streaming.start()
        if self.second_region is not None:
            self.second_region.start()
        # Explorer clients run router code, so they get the router's seeded bug too.
        module = self.planted.module if self.planted is not None else None
        install = getattr(module, "install_client", None)
        if install is not None:
            for client in self.clients:
                install(client.dispatch)
        if self.api is not None:
            self.api.start()

    def set_load(self, factor: float = 1.0) -> None:
        """Let the clients send this multiple of the scenario's rate."""
        self.rate = factor * self.scenario.rate / self.scenario.clients

    def _weather(self) -> None:
        scenario = self.scenario
        self.sim.network.default = LinkProfile(
            scenario.delay_s, scenario.jitter_s, scenario.loss, scenario.duplicate, scenario.reorder
        )
        self.sim.core_wait_s = scenario.core_wait_s
        for node in self.sim.nodes.values():
            node.disk.profile = self.calm_disk()

    def calm_disk(self) -> DiskProfile:
        """The scenario's disk profile when no fault is active."""
        scenario = self.scenario
        return DiskProfile(scenario.sync_s[0], scenario.sync_s[1], scenario.stall)

    def watched_node(self, world: SimWorld, config: NodeConfig) -> Node:
        """Create a node with invariant checks and the seeded bug."""
        node = Node(world, config)
        host = getattr(node.role, "host", None)
        if isinstance(host, ReplicaHost):
            self.watch.attach(host)
            if self.secrecy is not None:
                host.on_replica.append(self.secrecy.watch)
        if self.planted is not None:
            self.planted.module.install(node)
        return node

    async def run_node(self, world: SimWorld, config: NodeConfig) -> None:
        node = self.nodes[config.name] = self.watched_node(world, joined(config) if self.scenario.regions else config)
        if config.name in self.older:
            read_only_up_to(node, self.first_format)
        if self.scenario.balancing:
            budgets.end_overload(node, self.scenario.safety_s - self.sim.now)
        await node.run()
        if isinstance(node.role, Router):
            await ExploringClient(self, world, config, node.role).run()

    def _create_table(self) -> None:
        # Placement uses only nodes that have reported: an earlier table could get two replicas in one zone.
        self.sim.run_until(self._fleet_known, DEPLOY_S)
        self._until_taken("CreateTable", lambda: self.ask_for_table(self.scenario.partitions))
        self.sim.run_until(lambda: self.sim.count("table-active", table=TABLE) >= 1, DEPLOY_S)
        if self.expiring is not None:
            setting = OPERATIONS["UpdateTimeToLive"].check(SETTING)
            self._until_taken("UpdateTimeToLive", lambda: self.ask_control("UpdateTimeToLive", setting))
        if self.restores is not None:
            recovery = OPERATIONS["UpdateContinuousBackups"].check(backups.RECOVERY)
            self._until_taken("UpdateContinuousBackups", lambda: self.ask_control("UpdateContinuousBackups", recovery))
            self.restores.start()
        if self.scenario.transactions or self.scenario.api:
            # Else the first transaction makes it, which takes all of a group's nodes
            self._until_taken(ENSURE_LEDGER, lambda: self.ask_control(ENSURE_LEDGER, {}))
            self.sim.run_until(lambda: self.sim.count("table-active", table=LEDGER) >= 1, DEPLOY_S)

    def _until_taken(self, name: str, ask: Callable[[], bool]) -> None:
        """Ask the control plane until a node of it has carried out an operation."""
        deadline = self.sim.now + DEPLOY_S
        while not ask():
            if self.sim.now > deadline:
                raise ConditionNotMet(f"no control-plane node took {name} within {DEPLOY_S} s")
            self.sim.run_for(0.1)

    def _fleet_known(self) -> bool:
        admin = self.acting()
        heard = admin.fleet.names() if admin is not None else []
        return all(config.name in heard for config in self.configs if config.role == "storage")

    # --- inspection ---

    def acting(self) -> ControlState | None:
        """The state of the control-plane leader, if any."""
        for name in self.sim.running():
            role = self.nodes[name].role if name in self.nodes else None
            if isinstance(role, ControlPlaneNode) and role.admin.state.catalog is not None:
                return role.admin.state
        return None

    def roles(self) -> dict[str, str]:
        """Map each node's name to its role."""
        return {config.name: config.role for config in self.configs}

    def can_spare(self, place: str) -> bool:
        """Whether every group has a quorum without this zone or node. A group may have half of its voters there while
        log replicas stand in, and the system group lacks a member whose node crashed while it founded the group."""

        def crashed_while_founding(member: Member) -> bool:
            created = member.log_only or self.sim.count("replica-created", group=SYSTEM_GROUP, replica=member.replica)
            return not created and self.sim.count("crash", node=member.node) > 0

        def remains(group: str, member: Member) -> bool:
            absent = group == SYSTEM_GROUP and crashed_while_founding(member)
            return not absent and place not in (member.zone, member.node)

        return all(
            Quorum(config).decided({m.replica: 1 for m in config.members() if remains(group, m)})
            for group in self.watch.groups
            for config in self.watch.configurations(group)
        )

    def needed_groups(self) -> list[str]:
        """All groups that there ever were, except those that the catalog is known to have dropped."""
        catalog = self._catalog()
        if catalog is None:
            return self.watch.groups
        return [group for group in self.watch.groups if group == SYSTEM_GROUP or group in catalog.groups]

    def groups(self) -> list[str]:
        """The sorted names of the tables' replication groups on running nodes."""
        return sorted({name for host in self.hosts() for name, replica in host.replicas.items() if replica.spec.table})

    def promised(self) -> list[str]:
        """Sorted group names of all served tables and indexes; empty without a control-plane leader."""
        catalog = self._catalog()
        tables = catalog.tables.values() if catalog is not None else ()
        return sorted(group for table in tables if table.status in SERVED for group in table.groups)

    def _catalog(self) -> Catalog | None:
        admin = self.acting()
        return admin.catalog if admin is not None else None

    def leader(self, which: int) -> str | None:
        """The node that leads one of the table's groups now."""
        groups = self.groups()
        if not groups:
            return None
        group = groups[which % len(groups)]
        inactive = [replica.host.name for replica in self.by_group()[group] if replica.inactive and replica.leading]
        return self.leader_of(group) or next(iter(inactive), None)

    def leader_of(self, group: str) -> str | None:
        for host in self.hosts():
            replica = host.replicas.get(group)
            if replica is not None and replica.serving:
                return host.name
        return None

    def whole(self, *, under_load: bool = False, with_learners: bool = False) -> bool:
        """Whether every group has one leader and all its voters, caught up, and no learner unless that is allowed."""
        groups, there = self.by_group(), self._catalog()
        if there is None or any(name not in groups for name in self.watch.groups if name in there.groups):
            return False
        return all(
            is_whole(found, VOTERS if found[0].spec.table else self.scenario.admins, LAG_SLOTS * under_load)
            and (with_learners or not any(r.group.config.learners for r in found if r.serving))
            for found in groups.values()
        )

    def call_later(self, name: str, method: str, timeout_s: float, params: Any = None) -> None:
        """Call a node in the background and ignore the result."""

        async def ask() -> None:
            with suppress(RpcError):
                await self.sim.call_async(name, method, params, timeout_s)

        self.spawn(ask())

    def __enter__(self) -> ExploredCluster:
        return self

    def __exit__(self, *_: object) -> None:
        self.sim.close()
