"""Finds the container that has replaced a replica of a Compose service. Pure."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from typing import NamedTuple

from blackstart.machine import MachineNode
from chaos.machines.docker.sharing import NAMESPACES, PROJECT, SERVICE, Inspected

ONE_OFF = "com.docker.compose.oneoff"
NUMBER = "com.docker.compose.container-number"
SETTING = "replica"
"""The setting of a node that holds its :class:`Replica`. Only the nodes of a Compose project have it."""


class Replica(NamedTuple):
    """The identity of one replica of a Compose service, from its container's labels."""

    project: str
    service: str
    number: str


def replica_in(labels: Mapping[str, str]) -> Replica:
    return Replica(labels.get(PROJECT, ""), labels.get(SERVICE, ""), labels.get(NUMBER, ""))


def replica_of(node: MachineNode) -> Replica | None:
    stored = node.settings.get(SETTING)
    return None if stored is None else Replica(*stored)


def foreign_namespace(container: Inspected) -> str:
    """Why faults on a container would hit others through its namespaces; empty if these are its own."""
    for what, setting in NAMESPACES.items():
        mode = container["HostConfig"][setting]
        if mode == "host" or mode.startswith("container:"):
            owner = "the host" if mode == "host" else "another container"
            return f"it shares the {what} of {owner}, which its faults would hit too"
    return ""


def successor(node: MachineNode, others: Collection[MachineNode], running: Iterable[Inspected]) -> Inspected | None:
    """The container that takes the place of a node's, which is gone: that with its number, or one with a new number."""
    wanted = replica_of(node)
    if wanted is None:
        return None
    taken_ids = {other.container for other in others}
    taken_replicas = set(map(replica_of, others))
    candidates = {}
    for container in running:
        labels = container["Config"]["Labels"] or {}
        replica = replica_in(labels)
        if replica[:2] != wanted[:2] or labels.get(ONE_OFF) == "True":
            continue
        if container["Id"] not in taken_ids and replica not in taken_replicas and not foreign_namespace(container):
            candidates[replica] = container
    return candidates.get(wanted) or next(iter(candidates.values()), None)
