"""The disk faults of scenarios.

The database must survive the loss of data only while a majority of each group keeps its own. Damage to a log stays
latent until it is read, so each scenario damages only one node, which counts as lost from then on.
"""

from __future__ import annotations

from typing import Any

from blackstart.nodes import GroupView
from cluster.core.paxos.configuration import Member
from cluster.core.paxos.quorum import Quorum
from cluster.explore.cluster import ExploredCluster
from cluster.explore.faults import ExploredFaults, Undo
from cluster.explore.scenario import Action, Skipped
from cluster.explore.variants import Rot, UpTo
from cluster.sim.disk import DiskProfile

SCRUB_LIMIT_S = 5.0


def wipe(faults: ExploredFaults, action: Action, targets: list[str]) -> Undo:
    name, watch = targets[0], faults.cluster.watch
    if not can_lose(faults, name):
        raise Skipped
    for group in watch.groups:
        for config in watch.configurations(group):
            faults.wiped.update((group, member.replica) for member in config.members() if member.node == name)
    faults.crash(name, lose=True)
    faults.sim.nodes[name].disk.wipe()
    return lambda: faults.boot(name)


def can_lose(faults: ExploredFaults, node: str) -> bool:
    """Whether a majority of every group keeps its data without this node's. Nodes that are off keep theirs."""
    watch = faults.cluster.watch

    def is_lost(group: str, member: Member) -> bool:
        if member.node in (node, faults.rotten) or (group, member.replica) in faults.wiped:
            return True
        if faults.sim.count("replica-quarantined", group=group, replica=member.replica):
            return True
        return not watch.has_existed(group, member.replica)

    for group in faults.cluster.needed_groups():
        for config in watch.configurations(group):
            lost = {member.replica for member in config.members() if is_lost(group, member)}
            # A log replica has no rows, so it is of no use without the replica for which it stands in.
            lost |= {member.replica for member in config.voting() if member.stands_for in lost}
            kept = {member.replica for member in config.voting()} - lost
            if not Quorum(config).won(kept):
                return False
    return True


def fail_one_sync(faults: ExploredFaults, action: Action, targets: list[str]) -> None:
    for name in targets:
        faults.sim.nodes[name].disk.memory.fail_one_sync = True


def slow_disk(faults: ExploredFaults, action: Action, targets: list[str]) -> Undo:
    sync = UpTo(**action.with_)
    for name in targets:
        faults.sim.nodes[name].disk.profile = DiskProfile(sync.lag, sync.up_to)

    def fast_again() -> None:
        for name in targets:
            faults.sim.nodes[name].disk.profile = faults.cluster.calm_disk()

    return fast_again


def bit_rot(faults: ExploredFaults, action: Action, targets: list[str]) -> Undo | None:
    """Damage files of one node. It reads them at a restart, in a disk scrub, or during normal operation."""
    name, options = faults.rotten or targets[0], Rot(**action.with_)
    if not can_lose(faults, name):
        raise Skipped
    wanted = options.model_dump(exclude={"then", "seed"})
    fault = faults.inject("bit-rot", [name], wanted, seed=options.seed, groups=tuple(group_views(faults.cluster)))
    faults.rotten = name
    for one in fault.damage:
        faults.sim.note("rot", file=one.file, offset=one.offset, mode=one.mode, what=one.what)
    if options.then == "scrub":
        faults.cluster.call_later(name, "scrub-disk", SCRUB_LIMIT_S)
    elif options.then == "restart" and faults.crash(name, lose=False):
        return lambda: faults.boot(name)
    return None


def group_views(cluster: ExploredCluster) -> list[GroupView]:
    """List each replication group with its table and voters, for choosing where to inject bit rot."""
    found: dict[str, Any] = {}
    for host in cluster.hosts():
        for name, replica in host.replicas.items():
            config = replica.group.config
            if name not in found or config.number > found[name][1].number:
                found[name] = (replica.spec.table, config)
    return [
        GroupView(name, table, tuple(m.node for m in config.voters), None)
        for name, (table, config) in sorted(found.items())
    ]
