"""The end of some scenarios: all disks are lost, once or repeatedly, and the cluster is recovered from its archive as
the earlier faults left it. Nodes lose power while they restore, and one archived object may be damaged or missing.

The decision is the command's own. The invariant: each item comes back in its latest state, unless the command refused
first and named a gap that covers it.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from random import Random
from typing import Any, Final

from blackstart.errors import InputError
from cluster.admin import recovery
from cluster.admin.recovery import CONTROL, REFUSE, STOP, STORAGE
from cluster.core.archive import LOG, first_of, generation_of, object_name
from cluster.core.backups.retention import is_of_a_chain
from cluster.core.side import is_side
from cluster.explore import recovering
from cluster.explore.cluster import ExploredCluster
from cluster.explore.database import TABLE
from cluster.explore.recovering import Inspection
from cluster.explore.settled import rows_of, unfinished
from cluster.explore.subjects import repair
from cluster.node.inventory import Inventory, NothingArchived
from cluster.node.rpc import RpcError
from cluster.sim.simulation import ConditionNotMet

ARCHIVED_S: Final = 6.0
"""By then idle groups are archived to their end."""
RESTORED_S: Final = 60.0
WRITING_S: Final = 2.0
ANSWERED_S: Final = 3.0
"""By then no request of a load that has stopped is under way."""
CATALOGS: Final = "/-/"
"""The folder of the catalog's chains, within an archived object's name."""


def unrecovered(cluster: ExploredCluster) -> str:
    """Destroy an idle cluster's disks and recover it from its archive. Return the problem found; empty if none."""
    scenario = cluster.scenario
    rng = Random(f"{scenario.seed}/explore/disaster")
    try:
        for number in range(1, scenario.earlier_disasters + 1):
            if problem := _disaster(cluster, rng):
                return f"disaster {number}: {problem}"
            _use(cluster)
            # A replica that has log which its leader lacks waits its turn before it uploads that.
            slots = {group: cluster.watch.last_write(group) for group in cluster.promised()}
            if problem := repair.stalled_archive(cluster, slots, cluster.sim.now):
                return f"after disaster {number}: {problem}"
        return _disaster(cluster, rng, damage=scenario.archive_damage, late_hole=scenario.disaster == "hole")
    except ConditionNotMet:
        return f"the recovery did not end: {recovering.progress(cluster)}"[:1500]


def _use(cluster: ExploredCluster) -> None:
    """Write to a recovered cluster, so that the state before the disaster is not the latest, and let it settle."""

    def settled() -> bool:
        try:
            return not unfinished(cluster)
        except RpcError:
            return False

    cluster.set_load()
    cluster.sim.run_for(WRITING_S)
    cluster.set_load(0)
    cluster.sim.run_for(ANSWERED_S)
    recovering.until(cluster, settled, RESTORED_S)


def _disaster(cluster: ExploredCluster, rng: Random, *, damage: str = "", late_hole: bool = False) -> str:
    """Play one disaster and its recovery. Return the problem found; empty if none."""
    held = _items(cluster)
    cluster.sim.run_for(ARCHIVED_S)
    recovering.lose(cluster, STORAGE, CONTROL)
    damaged = ""
    if damage:
        damaged = _any_object(cluster)
        recovering.damage(cluster, damaged, damage)
    try:
        seen = _inspect(cluster)
    except NothingArchived as error:
        return "" if CATALOGS in damaged else str(error)  # the command refuses, too
    gaps = []
    if refusal := _refusal(seen, REFUSE):
        gaps = recovery.lost_writes(seen.found, seen.standing, past_gaps=False)
        if not (damage or _are_unfinished_uploads(cluster, gaps)):
            return f"the recovery from an undamaged archive is refused: {refusal}"
        if _refusal(seen, STOP):
            return f"the recovery is refused although its gaps are accepted: {refusal}"
    older_catalog = any(not gap["table"] for gap in gaps)
    if older_catalog and all(one.table != TABLE for one in seen.found.found):
        return ""  # it ends before the table was made
    holed = late_hole and _lose_segment(cluster, seen.found, rng)
    _recover(cluster, seen, rng)
    recovering.until(cluster, lambda: _serves(cluster) or (holed and _complains(cluster)), RESTORED_S)
    if holed:
        return "the table serves, but its missing segment was not reported" if _serves(cluster) else ""
    wrong = _wrong(held, _items(cluster), seen.found, {gap["group"] for gap in gaps})
    if wrong and not older_catalog:  # whose gap covers every table
        return f"{len(wrong)} items are not what they were, and no gap was reported for them, {wrong[0]!r} first"
    return "" if gaps else _diverged(cluster)


def _chains(cluster: ExploredCluster) -> dict[str, list[str]]:
    """The names of the archived objects in their order, by folder."""
    chains: dict[str, list[str]] = {}
    for name in sorted(cluster.sim.run(recovering.ArchiveDisk(cluster).list(cluster.configs[0].cluster))):
        if is_of_a_chain(name):
            chains.setdefault(name.rpartition("/")[0], []).append(name)
    return chains


def _are_unfinished_uploads(cluster: ExploredCluster, gaps: Sequence[Mapping[str, Any]]) -> bool:
    """Whether each gap is a chain's last segment, whose manifest the disaster has kept from following. The background
    scrub ends segments of idle groups, too, and the command cannot tell that from a lost manifest."""
    cut_short = set()
    for folder, names in _chains(cluster).items():
        last = [name for name in names if first_of(name) == first_of(names[-1])]
        if not any(name.endswith(".manifest") for name in last):
            cut_short.add(folder.rpartition("/")[2])
    groups = [gap["group"] for gap in gaps]
    is_one_for_each = len(groups) == len(set(groups))
    return bool(groups) and is_one_for_each and cut_short.issuperset(groups)


def _any_object(cluster: ExploredCluster) -> str:
    """Draw an archived object. A chain's ends, and the newest catalog, are few among all, so they are preferred."""
    rng, chains = Random(f"{cluster.scenario.seed}/explore/archive-damage"), _chains(cluster)
    newest = [path for path in chains if generation_of(path.rpartition("/")[2]) == recovering.generation_of(cluster)]
    catalog = [path for path in newest if CATALOGS in path]
    names = chains[rng.choice(rng.choice([catalog, newest, newest, list(chains)]))]
    return rng.choice(rng.choice([names[:2], names[-2:], names]))


def _inspect(cluster: ExploredCluster) -> Inspection:
    """Look at the cluster as the command does, with a seeded bug's ``misread(inventory)`` if it has one."""
    seen = recovering.inspect(cluster)
    if cluster.planted is not None and hasattr(cluster.planted.module, "misread"):
        return seen._replace(found=cluster.planted.module.misread(seen.found))
    return seen


def _refusal(seen: Inspection, gaps: str) -> str:
    """Why the command refuses with this value of ``--gaps``; empty if it goes on."""
    try:
        recovery.check(seen.found.cluster, seen.standing, seen.found, gaps=gaps)
    except InputError as error:
        return str(error)
    return ""


def _recover(cluster: ExploredCluster, seen: Inspection, rng: Random) -> None:
    """Begin the next generation, and cut the power of some nodes while they restore."""
    cluster.watch.begin_generation()
    recovering.begin(cluster, seen.found, *seen.standing.roles, generation=recovering.generation_of(cluster) + 1)
    for _ in range(rng.randrange(3)):
        name = rng.choice(recovering.of_role(cluster, STORAGE, CONTROL))
        cluster.sim.run_for(rng.uniform(0.0, 1.5))
        cluster.sim.crash(name)
        cluster.sim.run_for(rng.uniform(0.0, 1.5))
        cluster.sim.restart(name)


def _wrong(held: dict[bytes, bytes], back: dict[bytes, bytes], found: Inventory, named: set[str]) -> list[bytes]:
    """The keys of the items that differ, outside the partitions with a gap in one of the ``named`` chains."""
    wrong = {key for key in held | back if held.get(key) != back.get(key)}
    for one in found.found:
        chains = {one.group, *(place.group for place, _ in one.logs)}
        if one.table == TABLE and chains & named:
            wrong = {key for key in wrong if not one.place.holds(key)}
    return sorted(wrong)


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
