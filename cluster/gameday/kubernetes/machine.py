"""Faults in our own cluster on Kubernetes."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from blackstart.change import Lease
from chaos.kubernetes.on_agents import OnAgents
from chaos.kubernetes.pods import Pod
from chaos.machines.linux import Victim
from cluster.gameday.kubernetes.cluster import PodCluster
from cluster.gameday.kubernetes.node import SCRATCH
from cluster.gameday.machines.cluster import Deployed
from cluster.real.wall_clock import clock_file


class DatabasePods(OnAgents, Deployed):
    name = PodCluster.kind
    cluster: PodCluster

    def __init__(self, cluster: PodCluster) -> None:
        super().__init__(cluster)
        self.site = cluster.site

    def pod(self, node: str) -> Pod | None:
        return self.cluster.pod(node)

    def host_name(self, node: str) -> str:
        return self.cluster.host_name(node)

    def address(self, node: str) -> str:
        return next(iter(self.addresses(node)), "")

    def victim(self, lease: Lease, node: str, peers: Sequence[str], *, everybody: bool) -> Victim:
        victim = super().victim(lease, node, peers, everybody=everybody)
        return replace(victim, clock_file=f"/proc/{victim.process[0]}/root{clock_file(f'{SCRATCH}/{node}')}")

    def silenced_with(self, nodes: Sequence[str]) -> list[str]:
        return [*nodes, *filter(self.addresses, (f"canary-{az}" for az in self.isolated_canaries(nodes)))]

    def close(self) -> None:
        self.site.close()
