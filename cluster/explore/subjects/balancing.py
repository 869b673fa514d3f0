"""Adds nodes during a run, and checks that all moves end (:mod:`cluster.explore.side_loads.budgets` causes
more)."""

from __future__ import annotations

from random import Random

from cluster.explore.cluster import ExploredCluster
from cluster.explore.faults import ExploredFaults
from cluster.explore.scenario import ZONES, Action, Skipped
from cluster.growth import plan_growth
from cluster.node.config import Peer
from cluster.node.control.node import ControlPlaneNode
from cluster.sim import deploy

ACTIONS_MAX = 3


def draw(rng: Random) -> Action:
    """Generate an action that adds a storage node; half of them power it off while it receives replicas."""
    off = {"off_s": round(rng.uniform(0.01, 2), 3)} if rng.random() < 0.5 else {}
    return Action("grow", 0, round(rng.uniform(2, 5), 3) if off else 0.0, [], {"zone": rng.choice(ZONES), **off})


def grow(faults: ExploredFaults, action: Action, targets: list[str]) -> None:
    cluster, now = faults.cluster, faults.sim.now
    if not cluster.scenario.balancing:
        raise Skipped
    (node,) = plan_growth(cluster.configs, [action.with_["zone"]])
    peer = Peer(node.name, node.role, node.az, node.rack, f"198.18.0.{128 + len(cluster.configs)}", added=True)
    deploy.grow(faults.sim, cluster.run_node, cluster.configs, [peer])
    faults.sim.nodes[node.name].disk.profile = cluster.calm_disk()

    def power_off() -> None:
        faults.crash(node.name, lose=True)

    if "off_s" in action.with_:
        faults.at(now + action.with_["off_s"], power_off)
        faults.at(now + action.for_, lambda: faults.boot(node.name))


def unfinished(cluster: ExploredCluster) -> str:
    """Describe unfinished rebalancing: a node that is underfilled, unknown to a peer or busy, or a moving replica."""
    state = cluster.acting()
    if state is None or state.catalog is None:
        return "the control plane has no leader"
    role = cluster.nodes[state.config.name].role
    assert isinstance(role, ControlPlaneNode)
    slow = state.slowness.disks(state.world.now())  # these get none for an hour
    storage = [config.name for config in cluster.configs if config.role == "storage"]
    left = [
        *(f"{node} has not got its share" for node in role.admin.status()["filling"] if node not in slow),
        *(f"a replica of {name} is still moving" for name, group in state.catalog.groups.items() if group.swap),
        *(
            f"{at} has not heard of {it}"
            for at, node in cluster.nodes.items()
            for it in storage
            if not node.config.peer(it)
        ),
        *(f"{node} is still busy" for node in storage if cluster.nodes[node].status().get("usage")),
    ]
    return next(iter(left), "")
