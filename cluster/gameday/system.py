"""Blackstart's own database as a system under test: what real and simulated clusters have in common."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from chaos.engine.system import InstrumentedSystem, Parts, RunOptions
from chaos.planning.prepare import Prepared
from cluster.gameday.actions.capacity import WithCapacity
from cluster.gameday.actions.restores import ApiAccess, WithRestores
from cluster.gameday.evidence.inspection import Inspection, Inspector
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

    def __init__(self, prepared: Prepared, options: RunOptions) -> None:
        self.playbook, self.topology, self.seed = prepared.playbook, topology_of(prepared), prepared.seed
        self.options = options
        self._kinds = {action.kind for action in prepared.plan.actions}
        self._restores: WithRestores | None = None

    def inapplicable_checks(self) -> frozenset[str]:
        """The checks that this playbook and topology produce no evidence for."""
        verify, regions = self.playbook.verify, bool(self.topology.regions)
        applies = {
            **dict.fromkeys(("replicas_agree", "archive_agrees"), verify.scrub != "none"),
            # Between regions, the only guarantee is that the last writer wins.
            **dict.fromkeys(("durability", "linearizability", "eventual_reads"), not regions),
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
        return parts._replace(targets=targets, readings=[*parts.readings, self._restores, inspection])

    def tear_down(self) -> None:
        if self._restores is not None:
            self._restores.abandon()
