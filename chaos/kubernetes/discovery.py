"""Finds the pods that a target file names. Read-only."""

from __future__ import annotations

import shlex
from collections import Counter
from collections.abc import Iterator
from contextlib import closing
from operator import attrgetter
from pathlib import Path

from msgspec.structs import replace

from blackstart._shared.documents.problems import suggest
from blackstart.errors import InputError
from blackstart.machine import MachineNode
from chaos.kubernetes import permissions
from chaos.kubernetes.api import Json, pinned
from chaos.kubernetes.caches import kept_caches
from chaos.kubernetes.machine import Pods, PodsWithAgents, nodes_of_workload, unfit
from chaos.kubernetes.pods import Pod
from chaos.kubernetes.settings import Kubernetes
from chaos.kubernetes.site import Site
from chaos.machines.record import TargetRecord
from chaos.playbook.questions import ADDRESS
from chaos.systems.file import NO_DATA, NODES_MAX, TargetFile, TargetNode

STORAGE = {"persistentVolumeClaim", "ephemeral", "hostPath", "emptyDir", "nfs", "iscsi"}
"""A pod without any of these volumes keeps no data."""


def workloads(site: Site) -> dict[str, Json]:
    """Label selectors, by names such as ``statefulset/etcd``."""
    selectors = {}
    for kind in ("statefulset", "deployment", "daemonset"):
        for workload in site.items(f"{kind}s"):
            selectors[f"{kind}/{workload['metadata']['name']}"] = workload["spec"]["selector"]
    return selectors


def pods_of(site: Site, selector: Json, workload: str = "") -> list[Pod]:
    found = [pod for pod in site.watch().pods().values() if pod.belongs_to(selector, workload) and not pod.ending]
    return sorted(found, key=attrgetter("host", "name"))


def discover(targets: TargetFile, path: Path, record_id: str) -> TargetRecord:
    assert targets.kubernetes is not None
    settings = pinned(targets.kubernetes, path.parent)
    _refuse_impossible_load(targets, settings)
    members: list[MachineNode] = []
    with closing(Site(settings, record_id)) as site:
        permissions.require(site.api, settings, permissions.TARGETS, f"--targets {shlex.quote(str(path))}")
        known = workloads(site)
        for name, spec in targets.nodes.items():
            members += _members(site, targets, name, spec, known)
        pods = list(site.watch().pods().values())
    if len(members) > NODES_MAX:
        raise InputError(f"the target file names {len(members)} pods; the limit is {NODES_MAX}")
    _refuse_duplicates(members)
    _refuse_impossible_restarts(targets, members)
    targets.refuse_unused_roles(members)
    machine = PodsWithAgents if settings.has_agents else Pods
    return TargetRecord(
        id=record_id,
        source=str(path.resolve()),
        members=tuple(sorted(members, key=attrgetter("name"))),
        machine=machine.name,
        clients_in_zones=bool(settings.image),
        caches=kept_caches(targets, pods, members),
    )


def _refuse_impossible_load(targets: TargetFile, settings: Kubernetes) -> None:
    load = targets.load
    if load is None:
        return
    if (load.client or load.ports) and not settings.image:
        hint = "Give 'image' under 'kubernetes'."
        raise InputError("load: it connects to pods, so it has to run in the cluster", hint=hint)
    if ADDRESS in (load.host or ""):
        hint = "Name a Service, or use 'ports'."
        raise InputError("load.host: a pod that is replaced gets another address", hint=hint)


def _refuse_impossible_restarts(targets: TargetFile, members: list[MachineNode]) -> None:
    assert targets.kubernetes is not None
    where = "kubernetes.restart-before-reading"
    for name in targets.kubernetes.restart_before_reading:
        if not nodes_of_workload(name, members):
            known = sorted({member.settings["workload"] for member in members} - {""})
            raise InputError(f"{where}: '{name}' is no workload of 'nodes'{suggest(name, known)}")
        if not (targets.load and targets.load.journey):
            raise InputError(f"{where}: only a journey's writes are read again", hint="Give the load a 'journey'.")


def _refuse_duplicates(members: list[MachineNode]) -> None:
    names = Counter(member.name for member in members)
    uids = Counter(member.settings["uid"] for member in members)
    twice = {member.name for member in members if names[member.name] > 1 or uids[member.settings["uid"]] > 1}
    if twice:
        hint = "Let each pod match one entry of 'nodes'."
        raise InputError(f"named more than once: {', '.join(sorted(twice))}", hint=hint)


def _members(
    site: Site, targets: TargetFile, name: str, spec: TargetNode, known: dict[str, Json]
) -> Iterator[MachineNode]:
    """A node for each pod of the entry ``name`` in the target file."""
    where = f"in the namespace {site.settings.namespace}"
    workload = ""
    if spec.workload or not spec.labels:
        wanted = (spec.workload or name).lower()
        found = [full_name for full_name in known if wanted in (full_name, full_name.partition("/")[2])]
        if len(found) != 1:
            suggestion = suggest(wanted, found or list(known))
            raise InputError(f"nodes.{name}: '{wanted}' is not one workload {where}{suggestion}")
        (workload,) = found
    selector = dict(known.get(workload, {}))
    selector["matchLabels"] = selector.get("matchLabels", {}) | targets.labels | spec.labels
    pods = pods_of(site, selector, workload)
    if not pods:
        raise InputError(f"nodes.{name}: it has no pod {where}")
    for number, pod in enumerate(pods, 1):
        # The successor of a Deployment's pod has another name, so such a node is named after its entry.
        lasting_name = pod.name if pod.controller in ("StatefulSet", "") else ""
        numbered_name = f"{name}-{number}" if len(pods) > 1 else name
        written = targets.node(lasting_name or numbered_name, spec, spec.role or name)
        node = _member(site, written, spec, pod)
        yield replace(node, settings=node.settings | {"selector": selector, "workload": workload, "pod": lasting_name})


def _member(site: Site, node: MachineNode, spec: TargetNode, pod: Pod) -> MachineNode:
    """A node of the target file, completed from its pod."""
    name = spec.container or pod.main_container
    _require_running(pod, name)
    data = _data_of(node, pod, name)
    tcp_ports = (port["containerPort"] for port in pod.container(name).get("ports", ()) if port["protocol"] == "TCP")
    settings = site.settings
    own = {"uid": pod.uid, "host": pod.host, "container": name, "data": data}
    return replace(
        node,
        az=spec.az or site.zone_of(pod.host),
        rack=spec.rack or pod.host,
        address=pod.address,
        port=node.port or next(tcp_ports, 0),
        data="" if data in (None, NO_DATA) else str(data),
        device="claim" if data in pod.claims(name) else "",
        container=f"{settings.context}/{settings.namespace}/{pod.name}",
        settings=node.settings | own | {"kubernetes": settings.model_dump(by_alias=True)},
    )


def _require_running(pod: Pod, container: str) -> None:
    if not pod.container(container):
        known = [other["name"] for other in pod.spec["containers"]]
        raise InputError(f"the pod {pod.name} has no container '{container}'{suggest(container, known)}")
    if why := unfit(pod):
        raise InputError(f"the pod {pod.name} cannot be a target: {why}")
    if not pod.running(container):
        raise InputError(f"the pod {pod.name} cannot be a target: it is not running: {pod.trouble}")


def _data_of(node: MachineNode, pod: Pod, container: str) -> str | None:
    """Where a container keeps its data, or ``NO_DATA``. None if only the user can tell."""
    written: str | None = node.settings.get("data")
    if written is not None:
        return written
    claims = pod.claims(container)
    if len(claims) == 1:
        return claims[0]
    return None if pod.has_volume_of(STORAGE) else NO_DATA
