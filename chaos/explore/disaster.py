"""The end of some scenarios: all disks are lost, and the cluster is recovered from its archive as the earlier faults
left it. Nodes lose power while they restore."""

from __future__ import annotations

from random import Random
from typing import Final

from chaos.explore import recovering
from chaos.explore.cluster import ExploredCluster
from chaos.explore.database import TABLE
from chaos.explore.recovering import CONTROL, STORAGE
from chaos.explore.settled import rows_of
from cluster.core.archive import LOG, object_name
from cluster.core.side import is_side
from cluster.node.inventory import Inventory, NothingArchived
from cluster.node.rpc import RpcError
from cluster.sim.simulation import ConditionNotMet

ARCHIVED_S: Final = 6.0
"""By then idle groups are archived to their end."""
RESTORED_S: Final = 60.0
WRITING_S: Final = 2.0


def unrecovered(cluster: ExploredCluster) -> str:
    """Destroy an idle cluster's disks and recover it from its archive. Return the problem found; empty if none."""
    try:
        return _played(cluster, Random(f"{cluster.scenario.seed}/explore/disaster"))
    except NothingArchived as error:
        return str(error)
    except ConditionNotMet:
        return f"the recovery did not end: {recovering.progress(cluster)}"[:1500]


def _played(cluster: ExploredCluster, rng: Random) -> str:
    held = _items(cluster)
    cluster.sim.run_for(ARCHIVED_S)
    recovering.lose(cluster, STORAGE, CONTROL)
    found = recovering.inventory(cluster)
    if lost := found.lost():
        return f"an undamaged archive lacks {lost[0]}"
    holed = cluster.scenario.disaster == "hole" and _lose_segment(cluster, found, rng)
    cluster.watch.begin_generation()
    recovering.begin(cluster, found, STORAGE, CONTROL)
    for _ in range(rng.randrange(3)):
        name = rng.choice(recovering.of_role(cluster, STORAGE, CONTROL))
        cluster.sim.run_for(rng.uniform(0.0, 1.5))
        cluster.sim.crash(name)
        cluster.sim.run_for(rng.uniform(0.0, 1.5))
        cluster.sim.restart(name)
    recovering.until(cluster, lambda: _serves(cluster) or (holed and _complains(cluster)), RESTORED_S)
    if holed:
        return "the table serves, but its missing segment was not reported" if _serves(cluster) else ""
    back = _items(cluster)
    wrong = sorted(key for key in held | back if held.get(key) != back.get(key))
    if wrong:
        return f"{len(wrong)} items are not what they were, {wrong[0]!r} first"
    return _diverged(cluster)


def _diverged(cluster: ExploredCluster) -> str:
    """Write in both regions again, if there are two: the recovered one must send and receive as before."""
    if cluster.second_region is None:
        return ""
    cluster.set_load()
    cluster.sim.run_for(WRITING_S)
    cluster.set_load(0)
    return next((result.why for result in cluster.second_region.judge() if result.result != "ok"), "")


def _lose_segment(cluster: ExploredCluster, found: Inventory, rng: Random) -> bool:
    """Delete a random log segment of the table from the archive. False if the inventory lists none."""
    own = [one for one in found.found if one.table == TABLE]
    segments = [(one.place, step.first) for one in own for step in one.remains.steps if step.kind == LOG]
    if segments:
        place, first = rng.choice(segments)
        for suffix in ("log", "manifest"):
            recovering.ArchiveDisk(cluster).log.remove(object_name(place, first, suffix))
    return bool(segments)


def _serves(cluster: ExploredCluster) -> bool:
    return recovering.progress(cluster)["tables"].get(TABLE) in ("ACTIVE", "UPDATING")


def _complains(cluster: ExploredCluster) -> bool:
    return any("the archive of" in group["problem"] for group in recovering.progress(cluster)["groups"])


def _items(cluster: ExploredCluster) -> dict[bytes, bytes]:
    """The table's items, once the leader of each group responds."""
    items: dict[bytes, bytes] = {}

    def read() -> bool:
        leaders = [r for found in cluster.by_group().values() for r in found if r.serving and r.spec.table == TABLE]
        try:
            items.update(row for leader in leaders for row in rows_of(cluster, leader) if not is_side(row[0]))
        except RpcError:
            return False
        starts, ends = (sorted(r.spec.start for r in leaders), sorted(r.spec.end for r in leaders))
        return bool(leaders) and starts == ends  # their ranges leave no key out

    recovering.until(cluster, read, RESTORED_S)
    return items
