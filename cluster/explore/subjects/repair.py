"""Checks that repair is needed, efficient and complete.

Redundancy hides a bug in repair until a second fault meets it. These checks need only the first one.
"""

from __future__ import annotations

from collections import Counter
from math import inf
from typing import Final

from cluster.explore.cluster import ExploredCluster
from cluster.explore.faults import ExploredFaults
from cluster.sim.simulation import ConditionNotMet

DAMAGE_EVENTS: Final = ("tree-damage", "replica-damage", "replica-quarantined")
COPIES_MAX: Final = 3
"""One copy may have been under way during the faults, and a change of leader may cost another."""
STALL_S: Final = 15.0
"""Longer than the last follower waits for the others to upload a segment."""
LOOK_S: Final = 0.25
MOVING_ROUNDS_MAX: Final = 3
"""Replicas that are still moving after so many times the limit are taken to go round in circles."""
JOINT_S: Final = 2.0
"""A move ends with a joint configuration, during which a group does not count as having its voters."""


def wait_until_whole(cluster: ExploredCluster, limit_s: float, every_s: float, *, under_load: bool = False) -> None:
    """Wait until every group has its voters and no learner, or raise :class:`ConditionNotMet`.

    Filling added nodes over slow links may take longer than ``limit_s``. That costs no copy, so the wait is repeated
    if all voters are there and a move has ended meanwhile."""
    sim = cluster.sim
    had_voters_s = -inf

    def is_whole() -> bool:
        nonlocal had_voters_s
        if not cluster.whole(under_load=under_load, with_learners=True):
            return False
        had_voters_s = sim.now
        return cluster.whole(under_load=under_load)

    for round_number in range(1, MOVING_ROUNDS_MAX + 1):
        moves = sim.count("replacement-done")
        try:
            sim.run_until(is_whole, limit_s, every_s=every_s)
        except ConditionNotMet:
            has_voters = sim.now - had_voters_s <= JOINT_S
            has_moved = sim.count("replacement-done") > moves
            if not has_voters or not has_moved or round_number == MOVING_ROUNDS_MAX:
                raise
        else:
            return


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
