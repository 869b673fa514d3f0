"""The database as the platform's commands see it. Each method imports only what it needs."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from blackstart._shared.documents.source import read_text
from chaos.commands.deployer import Deployer, Diagnosis, Exploration, ListedFault, Replay, SeededBug
from chaos.machines.errors import RuntimeFailed
from cluster import runtime as runtimes
from cluster import topology
from cluster.commands.ownership import attach_to_change
from cluster.runtime import state

if TYPE_CHECKING:
    from blackstart._shared.documents.check import DocumentKind
    from canaries.monitor.canary_run import MonitorTarget
    from chaos.engine.environment import AdHocTarget, Environment, Undone


class Database(Deployer):
    """Deploys clusters of Blackstart's own database."""

    def environment(self, runtime: str | None, cluster: str | None, flags: Mapping[str, str]) -> Environment:
        from cluster.commands.environment import ClusterEnvironment

        return ClusterEnvironment(runtime, cluster, flags)

    def scenario(self, name: str) -> Callable[[Replay], int] | None:
        path = Path(name)
        if not path.is_file():
            return None
        from chaos.playbook.scenarios import is_scenario

        text = read_text(path)
        if not is_scenario(text):
            return None
        from cluster.commands.scenario import run_scenario
        from cluster.explore.language.file import from_yaml

        return partial(run_scenario, path, from_yaml(text, name))

    def seeded_bug(self, name: str) -> SeededBug:
        from cluster.commands.plants import for_game_days
        from cluster.gameday.plants import DIRECTORY

        plant = for_game_days(name)
        return SeededBug(plant.name, plant.breaks, DIRECTORY)

    def explore(self, options: Exploration) -> int:
        from cluster.commands.explore import explore

        return explore(options)

    def ad_hoc_target(self, cluster: str | None, *, force: bool) -> AdHocTarget:
        from cluster.gameday.ad_hoc import faults_of

        return faults_of(attach_to_change(cluster, force=force))

    def active_faults(self, cluster: str | None) -> list[ListedFault]:
        from cluster.gameday.ad_hoc import faults_of

        if cluster is not None:
            return faults_of(runtimes.attach(cluster)).active()
        found = []
        for cluster_id in self.clusters():
            with suppress(runtimes.NoSuchCluster):  # it is just being created or removed
                found += self.active_faults(cluster_id)
        return found

    def revert_unjournaled(self, cluster: str) -> list[Undone]:
        if state.kind_of(cluster) != "embedded":
            return []
        from cluster.gameday.ad_hoc import faults_of

        try:
            return faults_of(runtimes.attach(cluster)).revert_all()
        except RuntimeFailed:
            return []  # its faults have ended with its process

    def self_test(self, kinds: Sequence[str], runtime: str | None, flags: Mapping[str, str], *, as_json: bool) -> int:
        from cluster.commands.selftest import run_selftest

        return run_selftest(kinds, runtime, flags, as_json=as_json)

    def monitor_target(self, cluster: str | None, *, force: bool) -> MonitorTarget:
        from cluster.monitoring.cluster_observer import cluster_target

        return cluster_target(attach_to_change(cluster, force=force))

    def diagnose_runtimes(self) -> Iterable[Diagnosis]:
        from cluster.commands import doctor

        return doctor.runtimes()

    def clusters(self) -> Mapping[str, str]:
        return runtimes.list_clusters()

    def topology_format(self) -> tuple[DocumentKind[Any], Path]:
        return topology.KIND, topology.find("small")
