"""Checks that repair is needed, efficient and complete.

Redundancy hides a bug in repair until a second fault meets it. These checks need only the first one.
"""

from __future__ import annotations

from collections import Counter
from typing import Final

from cluster.gameday.explore.cluster import ExploredCluster
from cluster.gameday.explore.faults import ExploredFaults

DAMAGE_EVENTS: Final = ("tree-damage", "replica-damage", "replica-quarantined")
COPIES_MAX: Final = 3
"""One copy may have been under way during the faults, and a change of leader may cost another."""
STALL_S: Final = 15.0
"""Longer than the last follower waits for the others to upload a segment."""
LOOK_S: Final = 0.25


def false_damage(faults: ExploredFaults) -> str:
    """Describe data that a node gave up as damaged, although no fault has damaged it. A failed sync may have."""
    damaged = {faults.rotten, *(name for name, node in faults.sim.nodes.items() if node.disk.memory.failed_syncs)}
    for event in faults.sim.events:
        if event["event"] in DAMAGE_EVENTS and event.get("node_damaged", event["node"]) not in damaged:
            return f"{event['node']} reported {event['event']} of {event['group']}: {event.get('detail', 'votes lost')}"
    return ""


def repeated_copies(cluster: ExploredCluster, healed_s: float) -> str:
    """Describe a replica that has installed one snapshot after another since the faults ended."""
    copies: Counter[tuple[str, str]] = Counter()
    for event in cluster.sim.events:
        if event["event"] == "replica-created":
            del copies[event["node"], event["group"]]
        elif event["event"] == "snapshot-installed" and event["t"] > healed_s:
            copies[event["node"], event["group"]] += 1
    worst = [(*replica, count) for replica, count in copies.most_common(1) if count > COPIES_MAX]
    return next((f"{node} needed {count} snapshots of {group} after the healing" for node, group, count in worst), "")


def unsupported(cluster: ExploredCluster) -> str:
    """Describe a replica that could not get a lease from another voter of its group."""
    for host in cluster.hosts():
        for replica in host.replicas.values():
            config = replica.group.config
            for voter in config.voters if config.votes(replica.spec.replica) else ():
                if voter.node != host.name and host.liveness.granted(voter.node, host.world.now()) is None:
                    return f"{voter.node} does not answer the heartbeats of {host.name}"
    return ""


def stalled_archive(cluster: ExploredCluster, slots: dict[str, int], since_s: float) -> str:
    """Wait until each group's archive has reached its slot. Describe one that makes no progress; empty if none."""
    sim, last = cluster.sim, _behind(cluster, slots)
    while behind := _behind(cluster, slots):
        if behind != last:
            last, since_s = behind, sim.now
        if sim.now - since_s > STALL_S:
            group = min(behind)
            return f"the archive of {group} has stayed at slot {behind[group]} of {slots[group]} for {STALL_S:g} s"
        sim.run_for(LOOK_S)
    return ""


def _behind(cluster: ExploredCluster, slots: dict[str, int]) -> dict[str, int]:
    groups = slots.keys() & cluster.by_group().keys()
    ends = {group: max(host.archived(group) or 0 for host in cluster.hosts()) for group in groups}
    return {group: end for group, end in ends.items() if end < slots[group]}
