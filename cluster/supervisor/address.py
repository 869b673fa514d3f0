"""The one address of a cluster's first region: a balancer that its supervisor runs in front of all its routers."""

from __future__ import annotations

import json
from typing import Final

from cluster.runtime import Cluster, releases
from cluster.runtime.balancer import LOOPBACK, REGION, Plan, Target
from cluster.runtime.base import HTTP_PORT
from cluster.runtime.embedded import EmbeddedCluster
from cluster.supervisor.process import directory_of, keeper_of, shift_file_of
from loadgen.address import Address

BALANCER: Final = "balancer"
PORTS: Final = "balancer.json"


def plan_of(cluster: Cluster) -> Plan:
    zones = cluster.topology.zones_by_region[cluster.region]
    if isinstance(cluster, EmbeddedCluster):  # whose routers have no addresses of their own
        ports = {az: Address.of(url).port for az, url in cluster.endpoints.items() if az in zones}
        targets = [Target(az, (LOOPBACK, port)) for az, port in ports.items()]
    else:
        routers = [node for node in cluster.nodes.values() if node.role == "router" and node.az in zones]
        targets = [Target(node.az, cluster.state.way_to(node.name, HTTP_PORT), node.address) for node in routers]
    files = directory_of(cluster.id) / PORTS, shift_file_of(cluster.id), releases.diversions_of(cluster.state_dir)
    return Plan(targets, *map(str, files))


def balanced(cluster_id: str) -> str | None:
    """The URL of the supervisor's balancer, once that listens."""
    try:
        ports = json.loads((directory_of(cluster_id) / PORTS).read_text())
    except OSError:
        return None
    return f"http://{LOOPBACK}:{ports[REGION]}" if keeper_of(cluster_id) else None


def address_of(cluster: Cluster) -> str | None:
    """None for a game day's cluster. An embedded one without a supervisor has an address of its own, with no shift."""
    own = cluster.ways.endpoint if isinstance(cluster, EmbeddedCluster) and cluster.ways else None
    return balanced(cluster.id) or own
