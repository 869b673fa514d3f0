"""Finds the pods that a target file names. Read-only."""

from __future__ import annotations

import shlex
from collections import Counter
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

from msgspec.structs import replace

from blackstart._shared.documents.problems import suggest
from blackstart.errors import InputError
from blackstart.machine import MachineNode
from chaos.kubernetes import permissions
from chaos.kubernetes.api import Json, pinned
from chaos.kubernetes.machine import Pods, PodsWithAgents, unfit
from chaos.kubernetes.pods import Pod
from chaos.kubernetes.site import Site
from chaos.machines.record import TargetRecord
from chaos.playbook.questions import ADDRESS
from chaos.systems.external.file import NO_DATA, NODES_MAX, TargetFile, TargetNode

STORAGE = {"persistentVolumeClaim", "ephemeral", "hostPath", "emptyDir", "nfs", "iscsi"}
"""A pod without any of these volumes keeps no data."""


def workloads(site: Site) -> dict[str, Json]:
    """Label selectors, by names such as ``statefulset/etcd``."""
    kinds = ("statefulset", "deployment", "daemonset")
    return {
        f"{kind}/{it['metadata']['name']}": it["spec"]["selector"] for kind in kinds for it in site.items(f"{kind}s")
    }


def pods_of(site: Site, selector: Json, workload: str = "") -> list[Pod]:
    found = [it for it in site.watch().pods().values() if it.belongs_to(selector, workload) and not it.ending]
    return sorted(found, key=lambda it: (it.host, it.name))


def discover(targets: TargetFile, path: Path, record_id: str) -> TargetRecord:
    assert targets.kubernetes is not None
    settings = pinned(targets.kubernetes, path.parent)
    if targets.load and (targets.load.client or targets.load.ports) and not settings.image:
        raise InputError(
            "load: it connects to pods, so it has to run in the cluster", hint="Give 'image' under 'kubernetes'."
        )
    if targets.load and ADDRESS in (targets.load.host or ""):
        raise InputError(
            "load.host: a pod that is replaced gets another address", hint="Name a Service, or use 'ports'."
        )
    with closing(Site(settings, record_id)) as site:
        permissions.require(site.api, settings, permissions.TARGETS, f"--targets {shlex.quote(str(path))}")
        known = workloads(site)
        members = [it for name, spec in targets.nodes.items() for it in _members(site, targets, name, spec, known)]
    if len(members) > NODES_MAX:
        raise InputError(f"the target file names {len(members)} pods; the limit is {NODES_MAX}")
    counts = Counter(key for it in members for key in (it.name, it.settings["uid"]))
    if twice := sorted({it.name for it in members if counts[it.name] + counts[it.settings["uid"]] > 2}):
        raise InputError(f"named more than once: {', '.join(twice)}", hint="Let each pod match one entry of 'nodes'.")
    targets.refuse_unused_roles(members)
    machine = PodsWithAgents if settings.has_agents else Pods
    ordered = tuple(sorted(members, key=lambda it: it.name))
    return TargetRecord(
        id=record_id,
        source=str(path.resolve()),
        members=ordered,
        machine=machine.name,
        clients_in_zones=bool(settings.image),
    )


def _members(
    site: Site, targets: TargetFile, name: str, spec: TargetNode, known: dict[str, Json]
) -> Iterator[MachineNode]:
    where, workload, selector = f"in the namespace {site.settings.namespace}", "", Json()
    if spec.workload or not spec.labels:
        wanted = (spec.workload or name).lower()
        found = [it for it in known if wanted in (it, it.partition("/")[2])]
        if len(found) != 1:
            raise InputError(
                f"nodes.{name}: '{wanted}' is not one workload {where}{suggest(wanted, found or list(known))}"
            )
        workload, selector = found[0], known[found[0]]
    selector = selector | {"matchLabels": selector.get("matchLabels", {}) | targets.labels | spec.labels}
    if not (pods := pods_of(site, selector, workload)):
        raise InputError(f"nodes.{name}: it has no pod {where}")
    for number, pod in enumerate(pods, 1):
        keeps_name = pod.controller == "StatefulSet" or not pod.controller
        own = pod.name if keeps_name else f"{name}-{number}" if len(pods) > 1 else name
        node = _member(site, targets.node(own, spec, spec.role or name), spec, pod)
        yield replace(
            node, settings=node.settings | {"selector": selector, "workload": workload, "pod": pod.name * keeps_name}
        )


def _member(site: Site, node: MachineNode, spec: TargetNode, pod: Pod) -> MachineNode:
    name, settings = spec.container or pod.main_container, site.settings
    if not (container := pod.container(name)):
        known = [it["name"] for it in pod.spec["containers"]]
        raise InputError(f"the pod {pod.name} has no container '{name}'{suggest(name, known)}")
    if why := unfit(pod) or ("" if pod.running(name) else f"it is not running: {pod.trouble}"):
        raise InputError(f"the pod {pod.name} cannot be a target: {why}")
    claims, data = pod.claims(name), node.settings.get("data")
    if data is None and len(claims) == 1:
        data = claims[0]
    elif data is None and not any(it.keys() & STORAGE for it in pod.spec.get("volumes", ())):
        data = NO_DATA
    ports = (it["containerPort"] for it in container.get("ports", ()) if it["protocol"] == "TCP")
    own = {"uid": pod.uid, "host": pod.host, "container": name, "data": data}
    return replace(
        node,
        az=spec.az or site.zone_of(pod.host),
        rack=spec.rack or pod.host,
        address=pod.address,
        port=node.port or next(ports, 0),
        data="" if data in (None, NO_DATA) else str(data),
        device="claim" * (data in claims),
        container=f"{settings.context}/{settings.namespace}/{pod.name}",
        settings=node.settings | own | {"kubernetes": settings.model_dump(by_alias=True)},
    )
