"""The runtime ``kubernetes``."""

from __future__ import annotations

import shlex
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any

from blackstart.errors import InputError
from chaos.kubernetes import permissions
from chaos.kubernetes.api import Api, pinned
from chaos.kubernetes.pods import ZONE
from chaos.kubernetes.site import Site
from chaos.machines.docker.images.builder import Progress
from chaos.machines.errors import RuntimeFailed
from chaos.machines.linux import for_each
from cluster.gameday.kubernetes import link as proxy
from cluster.gameday.kubernetes import node
from cluster.gameday.kubernetes.cluster import RESOURCES, PodCluster, settings_of
from cluster.runtime import state
from cluster.runtime.base import NoSuchCluster, RemoteRuntime
from cluster.runtime.swarm import link
from cluster.topology import Topology


class KubernetesRuntime(RemoteRuntime):
    kind = PodCluster.kind

    def missing(self) -> str | None:
        return None

    def configure(self, flags: Mapping[str, str], topology: Topology) -> None:
        if not flags.keys() >= {"context", "image"}:
            raise InputError(
                "the runtime kubernetes needs --context and --image", hint="The current context is never assumed."
            )
        self._settings = settings = pinned(settings_of(flags))
        self._flags, api = {**flags, "kubeconfig": settings.kubeconfig}, Api(settings)
        same = shlex.join(["--context", settings.context, "--namespace", settings.namespace, "--database"])
        permissions.require(api, settings, permissions.DATABASE, same)
        usable = (
            it
            for it in api.items("nodes")
            if all(t["effect"] == "PreferNoSchedule" for t in it["spec"].get("taints", ()))
        )
        zones = sorted({it["metadata"]["labels"].get(ZONE, "") for it in usable} - {""})
        if len(zones) < len(topology.azs):
            found = f"the untainted nodes of {settings.context} are in {', '.join(zones) or 'none'}"
            raise InputError(
                f"{topology.name} has {len(topology.azs)} zones, and {found}", hint=f"Label nodes with {ZONE}."
            )
        self._zones = dict(zip(topology.azs, zones, strict=False))

    def placement(self) -> Sequence[str]:
        zones = ", ".join(f"{az} is {zone}" for az, zone in self._zones.items())
        return [
            f"Nodes are pods in the namespace {self._settings.namespace} of the context {self._settings.context}.",
            f"By the label {ZONE}, zone {zones}. Whether those share a machine, power or a switch is not known.",
        ]

    def resources(self, cluster_id: str) -> list[str]:
        return Site(self._settings, cluster_id).created(*RESOURCES)

    def up(self, topology: Topology, *, progress: Progress | None = None, **how: Any) -> PodCluster:
        remote = {"flags": self._flags, "zones": self._zones}
        how["command"] = ()
        record = replace(state.create(self.kind, topology, data_of=node.DATA, **how), remote=remote)
        record.save()
        cluster = PodCluster(record)
        try:
            cluster.adopt(replace(record, nodes=for_each(record.nodes, lambda it: cluster.addressed(record.node(it)))))
            cluster.state.save()
            state.write_configs(cluster.state, listen_events=node.SCRATCH, plant_path=f"{node.SCRATCH}/plants")
            link.ensure(cluster.state, proxy.__name__)
            cluster.boot(list(cluster.nodes), progress=progress)
        except BaseException:
            with suppress(RuntimeFailed):
                cluster.down()
            raise
        return cluster

    def attach(self, cluster_id: str) -> PodCluster:
        if (record := state.load(cluster_id)) is None:
            raise NoSuchCluster(f"there is no cluster {cluster_id} here")
        link.ensure(record, proxy.__name__)
        return PodCluster(record)

    def list_clusters(self) -> list[str]:
        return []  # only their records say where to look

    def remove(self, cluster_id: str) -> None:
        if (record := state.load(cluster_id)) is not None:
            if record.remote:  # or else it was interrupted before it created anything
                PodCluster(record).down()
            record.remove()
