"""The faults of disks: power off that loses them, rot at rest, errors, fullness, slowness.

Rot is what ``bit-rot`` of real game days does, by the same choice of places (:mod:`chaos.faults.damage`): flipped bits,
sectors that were written elsewhere (misdirected) or never (lost), ends that are gone. Torn writes come with power-off.
The database is expected to survive all of it while no two replicas of a group are hurt at once, so rot stays on one
node of a scenario: damage to a log is latent until somebody reads it.
"""

from __future__ import annotations

import random
from collections.abc import Callable
from typing import Any

from blackstart.errors import InputError
from blackstart.nodes import GroupView
from chaos.explore.cluster import ExploredCluster
from chaos.explore.faults import ExploredFaults
from chaos.explore.scenario import Action, Skipped
from chaos.faults.damage import DamageRequest
from chaos.machines.simulated import SimFiles
from chaos.systems.dynamo.faults.bit_rot import choose
from cluster.sim.disk import DiskProfile

SCRUB_LIMIT_S = 5.0


def disk_loss(faults: ExploredFaults, action: Action, targets: list[str]) -> Callable[[], None]:
    if not faults.cluster.whole() or faults.rotten not in ("", targets[0]):
        raise Skipped  # a second lost disk could be the last one with a vote
    faults.crash(targets[0], lose=True)
    faults.sim.nodes[targets[0]].disk.wipe()
    return lambda: faults.boot(targets[0])


def failed_fsync(faults: ExploredFaults, action: Action, targets: list[str]) -> Callable[[], None]:
    return _failing(faults, targets, "fail_syncs")


def disk_error(faults: ExploredFaults, action: Action, targets: list[str]) -> Callable[[], None]:
    """EIO: reads fail, or writes do."""
    return _failing(faults, targets, "fail_reads" if action.with_["op"] == "read" else "fail_writes")


def read_only_disk(faults: ExploredFaults, action: Action, targets: list[str]) -> Callable[[], None]:
    return _failing(faults, targets, "read_only")


def full_disk(faults: ExploredFaults, action: Action, targets: list[str]) -> Callable[[], None]:
    """Something else takes the room, all of it or nearly so."""
    for name in targets:
        faults.sim.nodes[name].disk.memory.fill(int(action.with_.get("left", 0)))

    def emptied() -> None:
        for name in targets:
            faults.sim.nodes[name].disk.memory.empty()

    return emptied


def lost_write(faults: ExploredFaults, action: Action, targets: list[str]) -> None:
    """One sync fails, and what it was to save is gone, although the next one succeeds."""
    for name in targets:
        faults.sim.nodes[name].disk.memory.fail_one_sync = True


def _failing(faults: ExploredFaults, targets: list[str], how: str) -> Callable[[], None]:
    """Its node steps aside, and comes back by itself."""
    for name in targets:
        setattr(faults.sim.nodes[name].disk.memory, how, True)

    def well_again() -> None:
        for name in targets:
            setattr(faults.sim.nodes[name].disk.memory, how, False)

    return well_again


def slow_disk(faults: ExploredFaults, action: Action, targets: list[str]) -> Callable[[], None]:
    shortest, longest = action.with_["sync_s"]
    for name in targets:
        faults.sim.nodes[name].disk.profile = DiskProfile(shortest, longest)

    def fast_again() -> None:
        for name in targets:
            faults.sim.nodes[name].disk.profile = faults.cluster.calm_disk()

    return fast_again


def bit_rot(faults: ExploredFaults, action: Action, targets: list[str]) -> Callable[[], None] | None:
    """Damage files of one node, and have it read them: at a restart, by a scrub of its disk, or whenever it comes."""
    name, options = faults.rotten or targets[0], action.with_
    if (faults.applied["disk-loss"] or faults.applied["move"]) and not faults.cluster.whole():
        raise Skipped  # a replica that is only just being made elsewhere is hurt already
    wanted = DamageRequest(options["place"], options["mode"], "", "live", int(options["count"]))
    files = SimFiles(faults.sim, name)
    try:
        found = choose(
            "", wanted, {name: files}, group_views(faults.cluster), frozenset(), random.Random(options["seed"])
        )
    except InputError as error:
        raise Skipped from error  # nothing there yet
    faults.rotten = name
    for one in found:
        files.damage(one)
        faults.sim.note("rot", file=one.file, offset=one.offset, mode=one.mode, what=one.what)
    if options["then"] == "scrub":
        faults.cluster.call_later(name, "scrub-disk", SCRUB_LIMIT_S)
    elif options["then"] == "restart" and faults.crash(name, lose=False):
        return lambda: faults.boot(name)
    return None


def group_views(cluster: ExploredCluster) -> list[GroupView]:
    """The groups as the choice of places wants them."""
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
