"""The disk faults of scenarios.

The database must survive bit rot only while at most one replica of a group is damaged. Damage to a log stays latent
until it is read, so each scenario damages only one node.
"""

from __future__ import annotations

from typing import Any

from blackstart.nodes import GroupView
from cluster.gameday.explore.cluster import ExploredCluster
from cluster.gameday.explore.faults import ExploredFaults, Undo
from cluster.gameday.explore.scenario import Action, Skipped
from cluster.gameday.explore.variants import Rot, UpTo
from cluster.sim.disk import DiskProfile

SCRUB_LIMIT_S = 5.0


def wipe(faults: ExploredFaults, action: Action, targets: list[str]) -> Undo:
    if not faults.cluster.whole(under_load=True) or faults.rotten not in ("", targets[0]):
        raise Skipped  # a second lost disk could be the last one with a vote
    faults.crash(targets[0], lose=True)
    faults.sim.nodes[targets[0]].disk.wipe()
    return lambda: faults.boot(targets[0])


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
    if (faults.applied["power-off:wipe"] or faults.applied["move"]) and not faults.cluster.whole():
        raise Skipped  # a replica that is still being built elsewhere counts as damaged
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
