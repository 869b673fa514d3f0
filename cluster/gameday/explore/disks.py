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
from cluster.sim.disk import DiskProfile

SCRUB_LIMIT_S = 5.0


def disk_loss(faults: ExploredFaults, action: Action, targets: list[str]) -> Undo:
    if not faults.cluster.whole(under_load=True) or faults.rotten not in ("", targets[0]):
        raise Skipped  # a second lost disk could be the last one with a vote
    faults.crash(targets[0], lose=True)
    faults.sim.nodes[targets[0]].disk.wipe()
    return lambda: faults.boot(targets[0])


def failed_fsync(faults: ExploredFaults, action: Action, targets: list[str]) -> Undo:
    return faults.inject("disk-error", targets, {"fails": "syncs"}).heal


def disk_error(faults: ExploredFaults, action: Action, targets: list[str]) -> Undo:
    """Make disk reads or writes fail with EIO on the targets; return the undo."""
    return faults.inject("disk-error", targets, {"fails": action.with_["op"] + "s"}).heal


def read_only_disk(faults: ExploredFaults, action: Action, targets: list[str]) -> Undo:
    return faults.inject("disk-read-only", targets, {}).heal


def full_disk(faults: ExploredFaults, action: Action, targets: list[str]) -> Undo:
    return faults.inject("disk-full", targets, {"left-mib": action.with_.get("left", 0) / (1 << 20)}).heal


def lost_write(faults: ExploredFaults, action: Action, targets: list[str]) -> None:
    """Fail one sync and lose its data, although the next sync succeeds."""
    for name in targets:
        faults.sim.nodes[name].disk.memory.fail_one_sync = True


def slow_disk(faults: ExploredFaults, action: Action, targets: list[str]) -> Undo:
    shortest, longest = action.with_["sync_s"]
    for name in targets:
        faults.sim.nodes[name].disk.profile = DiskProfile(shortest, longest)

    def fast_again() -> None:
        for name in targets:
            faults.sim.nodes[name].disk.profile = faults.cluster.calm_disk()

    return fast_again


def bit_rot(faults: ExploredFaults, action: Action, targets: list[str]) -> Undo | None:
    """Damage files of one node. It reads them at a restart, in a disk scrub, or during normal operation."""
    name, options = faults.rotten or targets[0], action.with_
    if (faults.applied["disk-loss"] or faults.applied["move"]) and not faults.cluster.whole():
        raise Skipped  # a replica that is still being built elsewhere counts as damaged
    wanted = {key: options[key] for key in ("place", "mode", "count")}
    fault = faults.inject("bit-rot", [name], wanted, seed=options["seed"], groups=tuple(group_views(faults.cluster)))
    faults.rotten = name
    for one in fault.damage:
        faults.sim.note("rot", file=one.file, offset=one.offset, mode=one.mode, what=one.what)
    if options["then"] == "scrub":
        faults.cluster.call_later(name, "scrub-disk", SCRUB_LIMIT_S)
    elif options["then"] == "restart" and faults.crash(name, lose=False):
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
