"""A cluster whose nodes are pods."""

from __future__ import annotations

import hashlib
import time
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from http import HTTPStatus
from pathlib import Path
from typing import Any

from chaos.kubernetes import manifests
from chaos.kubernetes.api import ApiError, Json, path_of
from chaos.kubernetes.pods import ZONE, Pod
from chaos.kubernetes.settings import Kubernetes, from_flags
from chaos.kubernetes.site import REMOVAL_S, START_S, Site
from chaos.kubernetes.workers import PodProgram, Worker
from chaos.machines.agent.host import HostError, Several
from chaos.machines.agent.processes import Process
from chaos.machines.docker.images.builder import Progress
from chaos.machines.errors import RuntimeFailed
from chaos.machines.linux import for_each
from cluster.gameday.kubernetes import node as program
from cluster.node.metrics import METRICS_PORT
from cluster.runtime.base import HTTP_PORT, PEER_PORT, READY_TIMEOUT_S, NodeFailed
from cluster.runtime.state import ARCHIVE_PORT, ClusterState, NodeRecord
from cluster.runtime.swarm import link
from cluster.runtime.swarm.cluster import LinkedCluster

RESOURCES = ("services", "secrets", "persistentvolumeclaims")
REBOOT_S = 300.0
PORTS = {"peer": PEER_PORT, "http": HTTP_PORT, "metrics": METRICS_PORT, "archive": ARCHIVE_PORT}


def settings_of(flags: Mapping[str, str]) -> Kubernetes:
    settings = from_flags(flags["context"], flags.get("namespace"), flags["image"])
    return settings.model_copy(update={"kubeconfig": flags.get("kubeconfig")})


class PodCluster(LinkedCluster):
    kind = "kubernetes"

    def __init__(self, record: ClusterState) -> None:
        super().__init__(record, Several({}))
        self.site = Site(settings_of(record.remote["flags"]), record.id)
        self._hosts: dict[str, str] = {}
        self._boots: dict[str, str] = {}

    def pod(self, name: str) -> Pod | None:
        pod = next(iter(self.site.watch().labelled(self.site.labels(name))), None)
        if pod and pod.host:
            self._hosts[name] = pod.host
        return pod

    def host_name(self, name: str) -> str:
        """For a node that has no pod, any Kubernetes node will do: its undo finds nothing there."""
        for it in (name, *self.nodes):
            self.pod(it)
            if it in self._hosts:
                return self._hosts[it]
        raise RuntimeFailed(f"cluster {self.id} has no pod")

    def host_of(self, name: str) -> Worker:
        return self.site.agent(self.host_name(name))

    def on_bridges(self, operation: str, /, **args: Any) -> list[Any]:
        return []

    def process(self, name: str) -> Process | None:
        return self.site.process(self.pod(name))

    def rebooted(self) -> list[str]:
        hosts = {name: self.host_name(name) for name in self.nodes}
        before, self._boots = self._boots, for_each(set(hosts.values()), self._boot_of)
        return [name for name, host in hosts.items() if host in before and before[host] != self._boots[host]]

    def _boot_of(self, host: str) -> str:
        deadline = time.monotonic() + REBOOT_S
        while True:
            try:
                return str(self.site.agent(host).call("boot"))
            except HostError as error:
                if time.monotonic() > deadline:
                    raise RuntimeFailed(f"{host} has not answered for {REBOOT_S:g} s: {error.reason}") from None
            time.sleep(link.REDIAL_S)

    def _create(self, kind: str, node: str, suffix: str = "", **fields: object) -> str:
        """Create an object unless it exists, and return its name."""
        meta = {"name": (name := f"{self.id}-{node}{suffix}"), "labels": self.site.labels(node)}
        path = path_of(f"{kind.lower()}s", self.site.settings.namespace)
        try:
            self.site.api.request("POST", path, manifests.manifest(kind, meta, "v1", **fields))
        except ApiError as error:
            if error.status != HTTPStatus.CONFLICT:
                raise
        return name

    def addressed(self, node: NodeRecord) -> NodeRecord:
        ports = [{"name": name, "port": port} for name, port in PORTS.items()]
        spec = {"selector": self.site.labels(node.name), "ports": ports, "publishNotReadyAddresses": True}
        name = self._create("Service", node.name, spec=spec)
        (service,) = self.site.items("services", fieldSelector=f"metadata.name={name}")
        return replace(node, address=service["spec"]["clusterIP"], disk=node.disk and replace(node.disk, device=name))

    def _place(self, az: str) -> Json:
        return {ZONE: self.state.remote["zones"][az]} if az else {}

    def _volumes(self, name: str) -> dict[str, Json]:
        config, data = self.state.config_of(name).read_text(), Json(emptyDir={})
        # Named by content, or the kubelet could use its cached copy of an older one.
        digest = hashlib.sha256(config.encode()).hexdigest()[:8]
        secret = self._create("Secret", name, f"-{digest}", stringData={"node.json": config}, immutable=True)
        if disk := self.nodes[name].disk:
            claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": str(disk.size)}}}
            claim["storageClassName"] = self.state.remote["flags"].get("storage-class")
            data = {"persistentVolumeClaim": {"claimName": self._create("PersistentVolumeClaim", name, spec=claim)}}
        return {
            program.CONFIG: {"secret": {"secretName": secret}},
            program.DATA: data,
            program.SCRATCH: {"emptyDir": {}},
        }

    def _replace_pod(self, name: str) -> None:
        watch = self.site.watch()
        if old := self.pod(name):
            dead = self.host_of(name).call("dead_disks", uid=old.uid)
            self.site.api.delete(old.path(), preconditions={"uid": old.uid})
            if not watch.wait_for(lambda: old.uid not in watch.pods(), REMOVAL_S):
                raise NodeFailed(f"the old pod of {name} does not end; is the Kubernetes node {old.host} down?")
            self.host_of(name).call("await_unmount", numbers=dead, timeout_s=REMOVAL_S)
        spec = manifests.pod_spec(self.site.settings, program.command(name), self._volumes(name))
        spec["containers"].append(
            spec["containers"][0]
            | {"name": "network", "command": ["sleep", "infinity"], "volumeMounts": [], "resources": {}}
        )
        self._create(
            "Pod",
            name,
            spec=spec | {"nodeSelector": self._place(self.nodes[name].az), "terminationGracePeriodSeconds": 1},
        )

    def _await_pod(self, name: str) -> None:
        def decided() -> bool:
            return bool((pod := self.pod(name)) and (pod.running("network") or pod.cannot_start))

        self.site.watch().wait_for(decided, START_S)
        if not (pod := self.pod(name)) or not pod.running():
            raise NodeFailed(f"the pod of {name} did not start: {pod.trouble if pod else 'it is gone'}")

    def boot(
        self, names: Sequence[str], *, timeout_s: float = READY_TIMEOUT_S, progress: Progress | None = None
    ) -> None:
        self.check_names(names)
        marks = self.events_mark([name for name in names if self.process(name) is None])
        for_each(marks, self._replace_pod)
        for done, name in enumerate(marks):
            if progress is not None:
                progress("pods", done, len(marks))
            self._await_pod(name)
        self.wait_ready(marks, timeout_s=timeout_s, progress=progress)

    def _start_added(self, names: Sequence[str]) -> None:
        self.boot(names)

    def client(
        self,
        az: str,
        argv: Sequence[str],
        *,
        mounts: Iterable[Path] = (),
        env: Mapping[str, str] | None = None,
        log: Path | None = None,
        canary: bool = False,
    ) -> PodProgram:
        role = f"{'canary' if canary else 'client'}-{az}"
        paths = [*(path.resolve() for path in mounts), *([] if log else [self.state.events])]
        output = (log or self.state.events / f"{role}.log").resolve()
        return self.site.launch(role, self._place(az), argv, paths, output, env or {})

    def down(self) -> None:
        link.end(self.state)
        self.site.close()
        try:
            self.site.remove(*RESOURCES)
        except RuntimeFailed as error:
            raise RuntimeFailed(f"{error}\nTo remove what is left: blackstart cluster down {self.id}") from error
        self.state.remove()
