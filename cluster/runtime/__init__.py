"""Running clusters on this machine: start one, look into it, break it, take it down.

``choose(None).up(topology)`` is all it takes. :mod:`cluster.runtime.base` says what a cluster, a node and a client are;
:mod:`chaos.machines.agent.hostops` is the complete list of what is done with privilege.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import cache
from typing import Any

from chaos.machines.agent.processes import Process
from chaos.machines.docker.images.builder import Progress
from chaos.machines.errors import RuntimeFailed, RuntimeUnusable
from cluster.runtime.base import (
    HTTP_PORT,
    PEER_PORT,
    ClientProgram,
    Cluster,
    DeployedNode,
    NodeFailed,
    NoSuchCluster,
    RemoteRuntime,
    Runtime,
)
from cluster.runtime.state import ClusterState, Disk
from cluster.topology import Topology

ON_MACHINES = ("docker", "local")
"""Those whose nodes are processes of their own, with disks that can lose their power."""
KINDS = (*ON_MACHINES, "embedded")
"""In the order in which they are preferred; the last one works everywhere."""

__all__ = [
    "HTTP_PORT",
    "KINDS",
    "ON_MACHINES",
    "PEER_PORT",
    "ClientProgram",
    "Cluster",
    "DeployedNode",
    "Disk",
    "NoSuchCluster",
    "NodeFailed",
    "Process",
    "Progress",
    "Runtime",
    "RuntimeFailed",
    "RuntimeUnusable",
    "attach",
    "choose",
    "list_clusters",
    "remove",
    "runtime_of_kind",
    "why_embedded",
]


def runtime_of_kind(kind: str) -> Runtime:
    """The runtime of that name, whether or not it can be used here. Imports are late: docker's take a second."""
    if kind == "docker":
        from cluster.runtime.docker import DockerRuntime

        return DockerRuntime()
    if kind == "local":
        from cluster.runtime.local import LocalRuntime

        return LocalRuntime()
    if kind == "embedded":
        from cluster.runtime.embedded import EmbeddedRuntime

        return EmbeddedRuntime()
    if kind in remote_kinds():
        remote: RemoteRuntime = remote_kinds()[kind].load()()
        return remote
    raise RuntimeFailed(f"there is no runtime '{kind}'; the runtimes are {', '.join(KINDS)}")


@cache
def remote_kinds() -> Mapping[str, Any]:
    """The entry points of the remote runtimes, by name."""
    from importlib.metadata import entry_points

    return {it.name: it for it in entry_points(group="blackstart.runtimes")}


def choose(
    kind: str | None = None, topology: Topology | None = None, flags: Mapping[str, str] | None = None
) -> Runtime:
    """The runtime asked for, or by default docker where an engine answers, else local, else embedded. For a
    topology with engines of its own, docker means those.

    Raises :class:`RuntimeUnusable` that says what is missing where the one that was asked for cannot be used.
    """
    runtime: Runtime
    if flags and kind not in remote_kinds():
        raise RuntimeUnusable(f"--{min(flags)} goes with --runtime {' or '.join(remote_kinds())}")
    if topology is not None and topology.engines is not None and kind != "embedded":
        from cluster.runtime.swarm.runtime import SwarmRuntime

        if kind not in (None, "docker"):
            raise RuntimeUnusable(f"the topology {topology.name} names Docker engines: leave --runtime {kind} out")
        runtime = SwarmRuntime()
    elif kind is None:
        return usable()[0]
    else:
        runtime = runtime_of_kind(kind)
    missing = runtime.missing()
    if missing is not None:
        raise RuntimeUnusable(f"the runtime {runtime.kind} cannot be used here: {missing}")
    if isinstance(runtime, RemoteRuntime) and topology is not None:
        runtime.configure(flags or {}, topology)
    return runtime


def why_embedded() -> str:
    """Explain why the docker and local runtimes are unusable here; a reason that they share is given once."""
    reasons: dict[str, str] = {}
    for kind in ON_MACHINES:
        reasons.setdefault(runtime_of_kind(kind).missing() or "usable by now", kind)
    return "; ".join(f"{kind}: {why}" for why, kind in reasons.items())


def _home_of(record: ClusterState) -> Runtime:
    """The runtime that manages a cluster, using the Docker engine that it was started on, not the current one."""
    if record.kind != "docker" or not record.engine:
        return choose(record.kind, None if record.remote else record.topology)
    from cluster.runtime.docker import DockerRuntime

    runtime = DockerRuntime(engine_url=record.engine)
    missing = runtime.missing()
    if missing is not None:
        raise RuntimeUnusable(f"the engine that has the cluster cannot be used now: {missing}")
    return runtime


def usable() -> list[Runtime]:
    """Every runtime that can be used here."""
    return [runtime for kind in KINDS if (runtime := runtime_of_kind(kind)).missing() is None]


def list_clusters() -> dict[str, str]:
    """Map the id of every cluster found on this machine to its runtime's name; ``unknown`` for a damaged record."""
    from chaos.machines import state_dir
    from cluster.runtime import state

    found = {cluster_id: runtime.kind for runtime in usable() for cluster_id in runtime.list_clusters()}
    recorded = {cluster_id: state.kind_of(cluster_id) or "unknown" for cluster_id in state_dir.known_ids()}
    return dict(sorted((recorded | found).items()))


def attach(cluster_id: str) -> Cluster:
    """Attach to a cluster that another process started, in any runtime. Raises :class:`NoSuchCluster`."""
    from chaos.machines import state_dir
    from cluster.runtime import state

    record = state.load(cluster_id) if state_dir.is_id(cluster_id) else None
    if record is None:
        known = ", ".join(state_dir.known_ids()) or "none"
        where = f"under {state_dir.clusters()}; known there: {known}"
        raise NoSuchCluster(f"there is no record of a cluster {cluster_id} {where}")
    return _home_of(record).attach(cluster_id)


def remove(cluster_id: str) -> None:
    """Remove all resources of the cluster with this id, in any runtime, even if only remnants are left. Idempotent.

    Raises :class:`RuntimeFailed` where the runtime that made it cannot be used now (its engine is stopped, say).
    """
    from cluster.runtime import state

    if state.kind_of(cluster_id) is not None and (record := state.load(cluster_id)) is not None:
        _home_of(record).remove(cluster_id)
        return
    for runtime in usable():
        runtime.remove(cluster_id)
