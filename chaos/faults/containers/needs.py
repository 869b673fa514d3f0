"""What a container must be like before a fault is aimed at it."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, cast

from chaos.faults.base import FaultUnavailable
from chaos.machines.docker.own_disk import definition

if TYPE_CHECKING:
    from chaos.machines.docker.machine import Containers
    from cluster.runtime.base import Cluster
    from cluster.runtime.foreign.base import ForeignCluster


def containers(cluster: Cluster) -> Containers:
    """The faults of this package are only ever looked up for containers."""
    return cast("Containers", cluster)


def need_own_disks(cluster: ForeignCluster, kind: str, names: Iterable[str], otherwise: str = "") -> None:
    """Raises :class:`FaultUnavailable`, with the volume definition that would allow the fault."""
    shared = {name: why for name in names if (why := cluster.shared_disk(name))}
    if shared:
        first = cluster.members[next(iter(shared))]
        lines = [f"{kind} breaks a whole file system, so it needs one that is the node's alone"]
        lines += [f"  {name}: {why}" for name, why in shared.items()]
        if first.container and cluster.process(first.name) is None:
            raise FaultUnavailable("\n".join(lines), hint=f"Start {first.name} first: only then can its disk be seen.")
        hints = [definition(first.name, first.data) if first.container else "", otherwise]
        raise FaultUnavailable("\n".join(lines), hint="\n".join(filter(None, hints)) or None)


def need_bridges(cluster: Cluster, kind: str, names: Iterable[str]) -> None:
    """Raises :class:`FaultUnavailable` where packets would find a way around the fault."""
    for name in names:
        if why := containers(cluster).unbridged(name):
            raise FaultUnavailable(f"{kind} cannot stop all packets of {name}: {why}", hint="Use IPv4 bridge networks.")
