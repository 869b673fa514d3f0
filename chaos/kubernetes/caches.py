"""Finds the caches of a namespace that still have their entries at a run's last reads. Pure."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Sequence

from blackstart.machine import MachineNode
from chaos.kubernetes.pods import Pod
from chaos.systems import caches
from chaos.systems.file import TargetFile
from reports.rundir.records import Cache

OUTLASTING = {"persistentVolumeClaim", "hostPath", "nfs", "iscsi"}
"""The volumes whose content a pod's successor gets."""


def kept_caches(targets: TargetFile, pods: Iterable[Pod], members: Sequence[MachineNode]) -> tuple[Cache, ...]:
    """``pods`` are all those of the namespace, since a cache need not be a target."""
    if not caches.reads_through_application(targets):
        return ()
    by_workload = defaultdict(list)
    for pod in pods:
        workload = pod.workload if pod.controller else f"pod/{pod.name}"
        if not pod.ending and caches.is_cache(workload.partition("/")[2], _images(pod), pod.labels):
            by_workload[workload].append(pod)
    kept = []
    for workload, own in sorted(by_workload.items()):
        uids = {pod.uid for pod in own}
        nodes = [member.name for member in members if member.settings["uid"] in uids]
        if remedy := _remedy(targets, workload, own, is_named=len(nodes) == len(own)):
            kept.append(Cache(name=workload, nodes=nodes, remedy=f"{remedy}; {caches.UNLESS_NONE}"))
    return tuple(kept)


def _images(pod: Pod) -> list[str]:
    return [container.get("image", "") for container in pod.spec["containers"]]


def _remedy(targets: TargetFile, workload: str, pods: Sequence[Pod], *, is_named: bool) -> str:
    """What it takes to have a cache emptied before the last reads; nothing if it is."""
    assert targets.kubernetes is not None
    assert targets.load is not None
    pod, name = pods[0], workload.partition("/")[2]
    if not targets.load.journey:
        return caches.USE_A_JOURNEY
    if not pod.controller:
        return "give it a Deployment, so that it can be restarted"
    if pod.has_volume_of(OUTLASTING):
        return "its entries may outlast a restart, so run it without its volume"
    # Pods are evicted one after the other, and a new Redis copies what its peers have.
    if len(pods) > 1 and "redis" in map(caches.kind_of, _images(pod)):
        return "its pods may copy their entries to each other, so run only one"
    restarted = targets.kubernetes.restart_before_reading
    is_restarted = not {workload, name}.isdisjoint(map(str.lower, restarted))
    lines = []
    if not is_restarted:
        lines.append(f"'restart-before-reading: [{', '.join([*restarted, workload])}]' under 'kubernetes'")
    if not is_named:
        lines.append(f"'{name}: {{workload: {workload}}}' under 'nodes'")
    return f"in the target file, write {' and '.join(lines)}" if lines else ""
