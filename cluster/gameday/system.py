"""Blackstart's own database as a system under test: what real and simulated clusters have in common."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from pathlib import Path

from blackstart.errors import PlatformError
from chaos.engine.system import InstrumentedSystem, Parts, RunOptions
from chaos.planning.prepare import Prepared
from cluster.gameday.actions.capacity import WithCapacity
from cluster.gameday.actions.restores import ApiAccess, WithRestores
from cluster.gameday.checks import shop
from cluster.gameday.evidence.inspection import Inspection, Inspector
from cluster.gameday.evidence.shop import ShopReading
from cluster.gameday.locustfile import source as locustfiles
from cluster.gameday.locustfile.both_loads import BothLoads
from cluster.gameday.locustfile.processes import LocustProcesses, Routers
from cluster.gameday.machines.database import Database
from cluster.gameday.planning.prepare import topology_of
from cluster.gameday.plants import module_of
from cluster.gameday.playbook.surge import surges_of
from cluster.gameday.releases.actions import Deployments
from cluster.gameday.releases.fleet import DeployableFleet
from cluster.gameday.watch import CALL_TIMEOUT_S, WATCHED
from loadgen.profiles import profile_named

OWN_FAULTS = {"deploy": "deployments", "drain": "drained nodes", "api-fault": "API faults"}
LESSONS = {
    "caches": "caches",
    "admission": "admission",
    "log-replicas": "log_replicas",
    "latency": "latency",
    "checksums": "checksums",
}
"""The check of each ``verify.lesson``."""


class DynamoSystem(InstrumentedSystem):
    """Adds the database's own actions and evidence to a game day."""

    name = "dynamo"
    machine: Database
    has_sockets = True
    """Whether other processes can reach its routers, as Locust's must."""

    def __init__(self, prepared: Prepared, options: RunOptions) -> None:
        self.playbook, self.topology, self.seed = prepared.playbook, topology_of(prepared), prepared.seed
        self.options = options
        self._kinds = {action.kind for action in prepared.plan.actions}
        self._restores: WithRestores | None = None
        self.locust: LocustProcesses | None = None
        self._locustfile: Path | None = None
        if self.playbook.load.locustfile and self.has_sockets:
            self._locustfile = locustfiles.find(self.playbook.load.locustfile)
            locustfiles.try_import(self._locustfile)
        is_shop = self._locustfile is not None and locustfiles.is_shop(self._locustfile)
        self._validates_shop = is_shop and self.playbook.verify.logical == "all"

    def routers(self) -> Routers:
        """Those of the first region, once the system is set up. Only a system with sockets is asked."""
        raise PlatformError("no other process can reach this cluster")

    def inapplicable_checks(self) -> frozenset[str]:
        """The checks that this playbook and topology produce no evidence for."""
        verify, regions = self.playbook.verify, bool(self.topology.regions)
        has_open_loop = self.playbook.load.rate > 0
        applies = {
            **dict.fromkeys(("replicas_agree", "archive_agrees"), verify.scrub != "none"),
            # Between regions, the only guarantee is that the last writer wins.
            **dict.fromkeys(("durability", "linearizability", "eventual_reads"), has_open_loop and not regions),
            "transactions": has_open_loop,
            **dict.fromkeys(shop.NAMES, self._validates_shop),
            "regions": regions,
            "fair_share": verify.fair_share != "none",
            "dependencies": verify.dependencies != "none",
            **{check: verify.lesson == lesson for lesson, check in LESSONS.items()},
            "stream": profile_named(self.playbook.load.profile).streamed,
            "deployments": "deploy" in self._kinds,
            "restores": "restore" in self._kinds,
        }
        return frozenset(check for check, applicable in applies.items() if not applicable)

    def health(self, node: str) -> str:
        if self.nodes[node].role not in WATCHED:
            return ""
        with self.machine.control() as call:
            return str(call(node, "status", None, CALL_TIMEOUT_S).get("disk_trouble") or "")

    def extended(
        self,
        parts: Parts,
        inspector: Inspector,
        api: ApiAccess,
        fleet: DeployableFleet,
        grow: Callable[[Sequence[str]], None],
    ) -> Parts:
        """Return the run's components with restore, surge, grow and deploy actions and a final inspection added."""
        playbook, records, targets = self.playbook, self.records, parts.targets
        self._restores = WithRestores(targets.faults, api, self.clock, records, playbook.load.item_bytes)
        targets = targets._replace(
            faults=WithCapacity(self._restores, targets.watch, parts.load, grow, surges_of(playbook))
        )
        if "deploy" in self._kinds:
            name, path = self.options.plant, self.options.plant_path
            alarms: Callable[[], list[str]] = list if parts.canaries is None else parts.canaries.firing
            plant = module_of(name, path) if name and path else None
            deployments = Deployments(playbook, fleet, records.run.path, alarms, records.emit, plant)
            targets = targets._replace(procedures={"deploy": deployments})
        inspection = Inspection(playbook.verify, inspector, targets.watch, records, self.clock)
        parts = self._with_locustfile(parts._replace(targets=targets), api)
        return parts._replace(readings=[*parts.readings, self._restores, inspection])

    def _with_locustfile(self, parts: Parts, api: ApiAccess) -> Parts:
        if self._locustfile is None:
            return parts
        spec = self.playbook.load
        self.locust = LocustProcesses(self._locustfile, spec.locust_users, self.routers(), self.records, self.clock)
        parts = parts._replace(load=BothLoads(parts.load if spec.rate else None, self.locust))
        if parts.canaries is not None:
            parts.canaries.customers.follow(self.locust.lines)
        if not self._validates_shop:
            return parts
        return parts._replace(readings=[*parts.readings, ShopReading(api, self.records, self.clock)])

    def tear_down(self) -> None:
        if self.locust is not None:
            self.locust.close()
        if self._restores is not None:
            self._restores.abandon()
