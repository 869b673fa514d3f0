"""Blackstart's own database as a system under test: what real and simulated clusters have in common."""

from __future__ import annotations

import threading
from collections.abc import Callable, Collection, Sequence
from contextlib import closing, suppress
from pathlib import Path
from types import ModuleType
from typing import Any

from blackstart.errors import PlatformError
from chaos.engine.system import InstrumentedSystem, Parts, RunOptions
from chaos.planning.prepare import Prepared
from cluster.gameday.actions.capacity import WithCapacity
from cluster.gameday.actions.restores import ApiAccess, WithRestores
from cluster.gameday.evidence.inspection import Inspection, Inspector
from cluster.gameday.locustfile import source as locustfiles
from cluster.gameday.locustfile.both_loads import BothLoads
from cluster.gameday.locustfile.processes import LocustProcesses, Routers
from cluster.gameday.machines.database import Database
from cluster.gameday.planning.prepare import topology_of
from cluster.gameday.plants import module_of
from cluster.gameday.playbook.surge import surges_of
from cluster.gameday.releases.actions import Deployments
from cluster.gameday.releases.fleet import DeployableFleet
from cluster.gameday.shift.day import DayShift
from cluster.gameday.shift.leaders import Leaders
from cluster.gameday.watch import CALL_TIMEOUT_S, WATCHED
from cluster.runtime.control import ControlError
from cluster.runtime.shift import Shift, write_shift
from loadgen.profiles import profile_named

OWN_FAULTS = {"deploy": "deployments", "drain": "drained nodes", "api-fault": "API faults"}
LESSONS = {
    "caches": "caches",
    "admission": "admission",
    "log-replicas": "log_replicas",
    "latency": "latency",
    "checksums": "checksums",
    "zone-shift": "zone_shift",
}
"""The check of each ``verify.lesson``."""
HEALTH_TIMEOUT_S = 5.0
"""Longer than a poll's, which is repeated: on a busy host, one late answer is no illness."""


class DynamoSystem(InstrumentedSystem):
    """Adds the database's own actions and evidence to a game day."""

    name = "dynamo"
    machine: Database
    has_sockets = True
    """Whether other processes can reach its routers, as Locust's must."""
    foreign_tables: Collection[str] = ()
    """Those that were there before the game day."""

    def __init__(self, prepared: Prepared, options: RunOptions) -> None:
        self.playbook, self.topology, self.seed = prepared.playbook, topology_of(prepared), prepared.seed
        self.options = options
        self._kinds = {action.kind for action in prepared.plan.actions}
        self._restores: WithRestores | None = None
        self._locust: LocustProcesses | None = None
        self._locustfile: Path | None = None
        if self.playbook.load.locustfile and self.has_sockets:
            self._locustfile = locustfiles.find(self.playbook.load.locustfile)
            locustfiles.try_import(self._locustfile)

    def routers(self) -> Routers:
        """Those of the first region, once the system is set up. Only a system with sockets is asked."""
        raise PlatformError("no other process can reach this cluster")

    def notify(self, node: str, method: str, params: Any) -> None:
        """Call a node without waiting, and ignore what comes of it."""

        def call() -> None:
            with suppress(ControlError), self.machine.control() as control:
                control(node, method, params, CALL_TIMEOUT_S)

        threading.Thread(target=call, name="notify", daemon=True).start()

    def inapplicable_checks(self) -> frozenset[str]:
        """The checks that this playbook and topology produce no evidence for."""
        verify, regions = self.playbook.verify, bool(self.topology.regions)
        has_open_loop = self.playbook.load.rate > 0
        applies = {
            **dict.fromkeys(("replicas_agree", "archive_agrees"), verify.scrub != "none"),
            # Between regions, the only guarantee is that the last writer wins.
            **dict.fromkeys(("durability", "linearizability", "eventual_reads"), has_open_loop and not regions),
            "transactions": has_open_loop,
            "journey": False,  # the judge adds it if a locustfile has declared writes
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
            return str(call(node, "status", None, HEALTH_TIMEOUT_S).get("disk_trouble") or "")

    def extended(
        self,
        parts: Parts,
        inspector: Inspector,
        api: ApiAccess,
        fleet: DeployableFleet,
        grow: Callable[[Sequence[str]], None],
        leave: Callable[[str], None],
    ) -> Parts:
        """Return the run's components with restore, surge, grow and deploy actions, the zone shift and a final
        inspection added. ``leave`` makes the open loop pass over a zone."""
        playbook, records, targets = self.playbook, self.records, parts.targets
        self._restores = WithRestores(targets.faults, api, self.clock, records, playbook.load.item_bytes)
        targets = targets._replace(
            faults=WithCapacity(self._restores, targets.watch, parts.load, grow, surges_of(playbook))
        )
        if "deploy" in self._kinds:
            alarms: Callable[[], list[str]] = list if parts.canaries is None else parts.canaries.firing
            deployments = Deployments(playbook, fleet, records.run.path, alarms, records.emit, self._plant())
            targets = targets._replace(procedures={"deploy": deployments})
        inspection = Inspection(playbook.verify, inspector, targets.watch, records, self.clock, self.foreign_tables)
        readings = [*parts.readings, self._restores, inspection]
        if playbook.canaries.shift and parts.canaries is not None:
            parts.canaries.followers.append(self._shift(leave).take)
        return self._with_locustfile(parts._replace(targets=targets, readings=readings))

    def _plant(self) -> ModuleType | None:
        name, path = self.options.plant, self.options.plant_path
        return module_of(name, path) if name and path else None

    def _shift(self, leave: Callable[[str], None]) -> DayShift:
        def follow(shift: Shift) -> None:
            leave(shift.zone)
            if self._locust is not None:
                write_shift(self._locust.shift_file, shift)

        zones = self.topology.zones_by_region[self.topology.region]
        admins = [node.name for node in self.topology.nodes() if node.role == "autoadmin" and node.az in zones]
        day = DayShift(zones, Leaders(admins, self.notify), follow, self.records.emit)
        if (plant := self._plant()) is not None and hasattr(plant, "install_shift"):
            plant.install_shift(day)
        return day

    def _with_locustfile(self, parts: Parts) -> Parts:
        if self._locustfile is None:
            return parts
        locust = self._locust = LocustProcesses(
            self._locustfile, self.playbook, self.routers(), self.records, self.clock
        )
        if parts.canaries is not None:
            parts.canaries.customers.follow(locust.lines)
        load = BothLoads(parts.load if self.playbook.load.rate else None, locust)
        return parts._replace(load=load, in_vain=locust.in_vain, readings=[*parts.readings, locust])

    def tear_down(self) -> None:
        if self._locust is not None:
            with closing(self._locust):
                if self._locust.control is not None and not self.options.keep:  # it may remove its tables
                    self._locust.control.quit(lambda: None)
        if self._restores is not None:
            self._restores.abandon()
