"""Observes cluster state that canaries cannot see from the endpoints: node status, leaders and active faults.

In a game day the engine emits these events. Here they come from polling the nodes and the faults.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from blackstart._shared.files import replace_file
from blackstart._shared.phrases import distinct
from blackstart.errors import PlatformError
from canaries.alarms.findings import Found
from canaries.checks.fleet import CanaryFleet
from canaries.history.whereabouts import announce
from canaries.model.config import Endpoint
from canaries.monitor.canary_run import CanaryRun, MonitorTarget
from canaries.sources.routers import NO_ROUTERS, RouterMetrics
from chaos.machines.claims import Use
from cluster.gameday.view import EMPTY
from cluster.gameday.watch import Watcher
from cluster.monitoring import scrub_watch
from cluster.monitoring.active_faults import ObservedFault, active_faults
from cluster.monitoring.ailments import Ailments, rules_of
from cluster.node.metrics import METRICS_PORT
from cluster.runtime.base import Cluster
from cluster.runtime.control import Control
from cluster.runtime.embedded import LOOPBACK, EmbeddedCluster
from cluster.runtime.state import load
from cluster.supervisor import shift
from loadgen.dynamodb.table import Admin, TableFailed, ensure_table
from loadgen.fleet import Credentials
from reports.rundir import UNSEEN, NodeInfo, Plan, Probe
from reports.rundir.events import events_of
from reports.rundir.vocabulary.game_days import FaultEvent, FaultState

POLL_S = 1.0
TABLE_LIMIT_S = 60.0
VERIFIED_S = 15.0
"""Between two events on the scrub."""


class ClusterObserver:
    """Logs cluster events to a canary run, resuming from the previous observer's state."""

    def __init__(self, cluster: Cluster, canary_run: CanaryRun) -> None:
        announce(cluster.state_dir, canary_run.run.path)
        self.cluster = cluster
        self._emit = canary_run.emit
        self._endpoints = canary_run.watched.endpoints
        self._faults: dict[str, ObservedFault] = {}
        """Active faults, by their name in the run."""
        self._named: set[str] = set()
        self._looked = False
        for event in events_of(FaultEvent, canary_run.remembered("fault")):
            self._named.add(event["name"])
            self._faults.pop(event["name"], None)
            if event["state"] != "healed":
                self._faults[event["name"]] = ObservedFault(
                    event["fault_kind"], list(event["targets"]), event.get("entry", "")
                )
        self._there = active_faults(cluster, lambda: self._watcher.view if self._watcher else EMPTY)
        self._watcher: Watcher | None = None
        self._ailments, self._scrub = Ailments(), scrub_watch.ScrubWatch()
        self._verified_at = 0.0
        self._now_s = canary_run.host.now_s
        self._shift = shift.StandingShift(cluster.id, cluster.state_dir, canary_run.watched.canaries, self._emit)

    def prepare(self, table: str) -> Sequence[Endpoint]:
        """Create the canaries' own table, so that they do not depend on a load."""
        it = self.cluster
        admin = Admin(list(it.endpoints.values()), it.access_key, it.secret_key, it.region)
        try:
            ensure_table(admin, table, limit_s=TABLE_LIMIT_S)
        except TableFailed as error:
            raise PlatformError(f"the canaries' table could not be made: {error}") from error
        return self._endpoints

    def watch(self, fleet: CanaryFleet) -> None:
        """Start background polling of the cluster's node status and active faults."""
        self._control = Control(self.cluster.peers, self.cluster.key, self.cluster.id)
        self._watcher = Watcher(self.cluster, self._control, self._emit, POLL_S)
        self._watcher.start()
        self._there.start()

    def look(self, probes: Sequence[Probe] = ()) -> None:
        """Log injected and reverted faults."""
        self._shift.take(probes, self._now_s())
        if self._watcher is not None:
            self._follow_growth(self._watcher)
        seen = self._there.seen()
        if seen is None:
            return
        there: dict[str, ObservedFault] = {}
        fresh: list[tuple[str, ObservedFault]] = []
        for wanted, fault in seen:
            name = next((name for name, known in self._faults.items() if name not in there and known.same(fault)), None)
            if name is None:
                fresh.append((wanted, fault))
            else:
                there[name] = fault
        for name, fault in self._faults.items():
            if name not in there:
                self._tell(name, fault, "healed", "" if self._looked else UNSEEN)
        for wanted, fault in fresh:
            # Ad hoc faults of one kind share a name.
            name = distinct(wanted, self._named)
            self._named.add(name)
            self._tell(name, fault, "injecting")
            there[name] = fault
        self._faults, self._looked = there, True

    def findings(self, now_s: float) -> Found:
        """Judge the latest polls, log what the scrub has verified, and decide on the zone shift."""
        if self._watcher is None:
            return {}
        said, groups, region_of = self._watcher.said, self._watcher.view.groups, self.cluster.topology.region_of
        places = {name: (node.role, region_of(node.az)) for name, node in self.cluster.nodes.items()}
        of_scrub = self._scrub.take(said, {group.view.group: group.view.table for group in groups}, now_s)
        if now_s >= self._verified_at and (rows := self._scrub.rows()):
            self._verified_at = now_s + VERIFIED_S
            self._emit("verified", checks=rows)
        of_nodes, of_groups = self._ailments.of_nodes(places, said, now_s), self._ailments.of_groups(groups, now_s)
        return {**of_nodes, **of_groups, **of_scrub, **self._shift.review(now_s)}

    def faults(self) -> Sequence[str]:
        return list(self._faults)

    def _follow_growth(self, watcher: Watcher) -> None:
        """Watch the nodes that ``cluster grow`` has started since the last look."""
        cluster = self.cluster
        started = {path.stem for path in cluster.state.events.glob("storage-*.jsonl")}
        if started <= cluster.nodes.keys() or (record := load(cluster.id)) is None:
            return
        added = [name for name in record.nodes if name not in cluster.nodes]
        cluster.adopt(replace(record, endpoints=cluster.endpoints))
        self._control.add(cluster.peers)
        for name in added:
            watcher.include(cluster.nodes[name])

    def _tell(self, name: str, fault: ObservedFault, state: FaultState, detail: str = "") -> None:
        self._emit(
            "fault",
            name=name,
            fault_kind=fault.kind,
            targets=fault.targets,
            state=state,
            detail=detail,
            entry=fault.entry,
        )

    def close(self) -> None:
        self._there.close()
        if self._watcher is not None:
            self._watcher.close()
            self._control.close()


def cluster_target(cluster: Cluster) -> MonitorTarget:
    """Describe a cluster as a monitoring target: a canary in each zone of its first region, and a node observer."""

    zones = tuple(az for az in sorted(cluster.endpoints) if cluster.topology.region_of(az) == cluster.region)
    return MonitorTarget(
        id=cluster.id,
        name=f"cluster {cluster.id}",
        canaries=zones,
        endpoints=tuple(Endpoint(az, url, zone=az) for az in zones for url in cluster.routers_in(az)),
        credentials=Credentials(cluster.access_key, cluster.secret_key, cluster.region),
        launcher=partial(cluster.client, canary=True),
        plan=Plan(
            playbook="canaries",
            title=f"Canaries on cluster {cluster.id}",
            tags=["canaries"],
            runtime=cluster.kind,
            cluster=cluster.id,
            region=cluster.region,
            topology=cluster.topology.name,
            nodes=[NodeInfo(name=n.name, role=n.role, az=n.az, rack=n.rack) for n in cluster.nodes.values()],
            checks=[],
        ),
        observer=partial(ClusterObserver, cluster),
        registered=partial(Use, cluster.state_dir, "canaries"),
        routers=_router_metrics(cluster, zones),
        findings=(*rules_of(node.role for node in cluster.nodes.values()), *scrub_watch.RULES, shift.RULE),
    )


def _router_metrics(cluster: Cluster, zones: Sequence[str]) -> RouterMetrics:
    """Where this machine reaches the metrics of the routers in these zones."""
    if not isinstance(cluster, EmbeddedCluster):
        routers = [node.name for node in cluster.nodes.values() if node.role == "router" and node.az in zones]
        ways = [cluster.state.way_to(name, METRICS_PORT) for name in routers]
        return RouterMetrics([f"http://{host}:{port}/metrics" for host, port in ways])
    if not cluster.ways:
        return NO_ROUTERS
    # One process answers for all nodes, and only with its token.
    header = cluster.state_dir / "metrics-authorization"
    replace_file(header, f"Bearer {cluster.ways.token}".encode(), mode=0o600)
    return RouterMetrics([f"http://{LOOPBACK}:{cluster.ways.desk}/metrics"], str(header))
