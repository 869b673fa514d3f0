"""A cluster that Blackstart has deployed."""

from __future__ import annotations

import signal
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any

from blackstart.capabilities import Link
from blackstart.change import Lease
from blackstart.machine import MachineNode
from blackstart.nodes import zones_within
from chaos.machines.agent.host import Host
from chaos.machines.agent.processes import Process
from chaos.machines.bridge import Bridged
from chaos.machines.linux import Linux, Victim
from chaos.machines.loop_disks import LoopDisks
from chaos.machines.registry import own_machines
from cluster import runtime
from cluster.gameday.machines.database import Call, Database
from cluster.real.wall_clock import clock_file
from cluster.runtime import control
from cluster.runtime.base import PEER_PORT, Cluster

STOP_TIMEOUT_S = 10.0
PROBES_MAX = 3


class Deployed(Database, Linux):
    """The machine that injects faults into a cluster of the built-in database. A zone without power cuts off its
    canaries, but not its load drivers: they stand for customers, whom a regional endpoint sends to another zone."""

    meshed = True

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster.id, (), cluster.state_dir)
        self.cluster = cluster

    @staticmethod
    def attach(cluster_id: str) -> Deployed:
        """The machine of a cluster that another process started, in any runtime."""
        return machine_of(runtime.attach(cluster_id))

    @property
    def nodes(self) -> Mapping[str, MachineNode]:
        if self._nodes.keys() != self.cluster.nodes.keys():  # a cluster can grow
            self._nodes = {
                name: MachineNode(
                    name=name, role=it.role, az=it.az, rack=it.rack, address=it.address, port=PEER_PORT, data=it.data,
                    device=it.disk.device if it.disk else "",
                )
                for name, it in self.cluster.nodes.items()
            }  # fmt: skip
        return self._nodes

    def process(self, node: str) -> Process | None:
        return self.cluster.process(node)

    def start(self, nodes: Sequence[str]) -> None:
        self.cluster.boot([node for node in nodes if node in self.nodes])

    def stop(self, nodes: Sequence[str]) -> None:
        # Not Cluster.stop, whose SIGKILL would hide a node that hangs while it shuts down.
        self.cluster.signal(nodes, signal.SIGTERM)
        self.cluster.wait_dead(nodes, timeout_s=STOP_TIMEOUT_S)

    def close(self) -> None:
        self.cluster.host.close()

    def shared_disk(self, node: str) -> str:
        return "" if self.cluster.nodes[node].disk else "it has no disk of its own"

    def own_disk_advice(self, node: str) -> str:
        return "Choose nodes of the role storage."

    def isolated_canaries(self, nodes: Sequence[str]) -> Sequence[str]:
        return zones_within({name: node.az for name, node in self.nodes.items()}, nodes)

    @contextmanager
    def control(self) -> Iterator[Call]:
        with control.Control(self.cluster.peers, self.cluster.key, self.id) as connection:
            yield connection.call

    def region_of(self, node: str) -> str:
        return self.cluster.topology.region_of(self.nodes[node].az)


class BridgedCluster(Deployed, Bridged):
    """In containers or in namespaces, on one host or on several."""

    def host_of(self, node: str) -> Host:
        return self.cluster.host_of(node)

    def on_bridges(self, operation: str, /, **args: Any) -> list[Any]:
        return self.cluster.on_bridges(operation, **args)

    def cgroup(self, node: str) -> str | None:
        return self.cluster.nodes[node].cgroup()

    def addresses(self, node: str) -> Sequence[str]:
        """A node's IP addresses; for a name such as ``client-a``, all those reserved for that zone's clients."""
        if node in self.nodes:
            return super().addresses(node)
        return self.cluster.client_addresses(node.removeprefix("client-"))

    def victim(self, lease: Lease, node: str, peers: Sequence[str], *, everybody: bool) -> Victim:
        clock = self.cluster.host_path(clock_file(self.cluster.nodes[node].events))
        return replace(
            super().victim(lease, node, peers, everybody=everybody), cgroup=self.cgroup(node), clock_file=clock
        )

    def _canaries(self, nodes: Sequence[str]) -> dict[str, str]:
        zones = self.isolated_canaries(nodes)
        return {f"zone {az}'s canary at {it}": it for az in zones for it in self.cluster.canary_addresses(az)}

    def silenced_with(self, nodes: Sequence[str]) -> list[str]:
        return [*super().silenced_with(nodes), *self._canaries(nodes).values()]

    def probe_powered_off(self, nodes: Sequence[str]) -> Mapping[str, str]:
        source = next((node for node in self.nodes if node not in nodes and self.process(node)), None)
        if source is None:
            return {}
        targets = {node: self.address(node) for node in nodes[:PROBES_MAX]} | self._canaries(nodes)
        return dict(zip(targets, self.probe([Link(source, *target) for target in targets.items()]), strict=True))


class ClusterMachine(BridgedCluster, LoopDisks):
    """On this host, where the images of its disks are, too."""

    name = "cluster"

    def image_directory(self) -> Path:
        return self.cluster.state_dir / "disks"

    def disk_root(self, node: str) -> Sequence[int]:
        """Nodes run as the user who started the cluster."""
        directory = self.cluster.state_dir.stat()
        return directory.st_uid, directory.st_gid, 0o755


def machine_of(cluster: Cluster) -> Deployed:
    """The machine that suits a cluster's runtime."""
    if cluster.kind in own_machines():
        name = cluster.kind
    elif cluster.state.on_engines:
        name = "engines"
    else:
        name = ClusterMachine.name
    machine: Deployed = own_machines()[name](cluster)
    return machine
