"""All replicas of a group find their B-trees damaged at once, and their logs no longer reach back to the beginning."""

from __future__ import annotations

import pytest

from cluster.explore.recovering import inventory
from cluster.node.replicas.replica import Replica
from cluster.node.replicas.transfer import ARCHIVE_AFTER_S, ARCHIVE_RETRY_S
from cluster.node.replicas.trees import Trees
from cluster.sim.deploy import peers
from cluster.sim.objects import ROLE
from cluster.store.btree import Tree
from cluster.store.image import DAMAGED, set_aside
from cluster.store.memory import MemoryDisk
from cluster.store.page_vfs import ImageDamaged
from cluster.store.pool import Pool
from cluster.world import DiskFailed
from tests.helpers.database import SimDatabase
from tests.helpers.splitting import until_retired
from tests.sim.days.test_rot_within import flip
from tests.sim.splits.test_archived_splits import twice_split
from tests.sim.test_recovery import ARCHIVED_S, archive_an_image, forget, rows

pytestmark = pytest.mark.long


def written(*, archive: bool) -> SimDatabase:
    db = SimDatabase(1, partitions=1, nodes=peers(archive=archive))
    db.rate = 5
    db.sim.run_for(3)
    return db


def trimmed(db: SimDatabase, unarchived_s: float = 0.0) -> list[Replica]:
    """The replicas of a group that have dropped their old log, and were written to for a while afterwards."""
    db.settle()
    db.sim.run_for(ARCHIVED_S)
    replicas = db.by_group()[db.leaders()[0].spec.group]
    for replica in replicas:
        db.sim.run(replica.host.trees.checkpoint(replica))
        replica.group.trim(replica.applied - 1)
        assert replica.log.first_slot > 1
    db.rate = 30
    db.sim.run_for(unarchived_s)
    db.settle()
    return replicas


def damage(db: SimDatabase, replicas: list[Replica]) -> dict[str, bytes]:
    """Flip a bit in each B-tree, and have the nodes find that; return their main files."""
    files = {}
    for replica in replicas:
        assert replica.tree.rest()
        page = flip(db, replica, "leaf of a table")
        files[replica.host.name] = db.sim.nodes[replica.host.name].disk.memory.pages.contents[page.file].read_all()
    for name in files:
        db.sim.ask(name, "scrub-disk", {}, 10.0)
    db.sim.run_until(lambda: all(replica.damaged for replica in replicas), 5)
    return files


def aside(db: SimDatabase, suffix: str = "") -> dict[str, bytes]:
    """By node, a file that it has set aside."""
    return {
        name: content.read_all()
        for name, node in db.sim.nodes.items()
        for file, content in node.disk.memory.pages.contents.items()
        if suffix + DAMAGED in file
    }


def power_cycle(db: SimDatabase, names: list[str]) -> None:
    db.power_off(names)
    db.power_on(names)


def test_without_an_archive_the_damaged_files_are_kept_through_power_cuts() -> None:
    db = written(archive=False)
    files = damage(db, trimmed(db))
    for _ in range(2):
        db.sim.run_for(ARCHIVE_AFTER_S + 2)
        assert aside(db, ".db") == files
        power_cycle(db, list(files))
    assert db.sim.count("no-sound-copy", why="the cluster has no archive") == 2 * len(files)


@pytest.mark.parametrize("history", ["log", "image", "splits"])
def test_the_archive_and_the_own_log_bring_every_row_back(history: str) -> None:
    db = twice_split(1) if history == "splits" else written(archive=True)
    if history == "splits":
        until_retired(db)
    if history == "image":
        archive_an_image(db)
    replicas = trimmed(db, unarchived_s=1.0)
    db.power_off([ROLE])
    before = rows(db)
    files = damage(db, replicas)
    db.sim.run_until(lambda: db.sim.count("no-sound-copy") == len(files), 20)
    assert aside(db, ".db") == files
    db.power_on([ROLE])
    db.sim.run_until(lambda: not any(replica.damaged for replica in replicas), ARCHIVE_RETRY_S + 10)
    db.settle()
    assert db.sim.count("tree-replayed", from_archive=True) >= 1
    assert (rows(db), aside(db)) == (before, {})
    power_cycle(db, list(files))
    assert [check.name for check in db.finish() if check.result != "ok"] == []


async def has_room(trees: Trees) -> bool:
    return not trees.pool.damaged


def test_no_damaged_b_tree_makes_way_for_an_archive_with_a_gap(monkeypatch: pytest.MonkeyPatch) -> None:
    db = written(archive=True)
    db.sim.run_for(ARCHIVED_S)
    replicas = trimmed(db)
    (found,) = inventory(db).found
    *_, sound, lost = found.remains.steps
    forget(db, found.place, lost.first)
    monkeypatch.setattr(Trees, "has_room_for_copy", has_room)
    files = damage(db, replicas)
    why = f"the archive lacks the log behind position {sound.last}"
    db.sim.run_until(lambda: db.sim.count("no-sound-copy", why=why) == len(files), 20)
    assert aside(db, ".db") == files
    assert all(replica.damaged for replica in replicas)


def test_a_damaged_b_tree_makes_way_only_for_a_copy_that_is_under_way(monkeypatch: pytest.MonkeyPatch) -> None:
    db = written(archive=False)
    one, *others = trimmed(db)
    monkeypatch.setattr(Trees, "has_room_for_copy", has_room)
    db.power_off([other.host.name for other in others])
    files = damage(db, [one])
    db.sim.run_for(ARCHIVE_AFTER_S + 2)
    assert aside(db, ".db") == files
    db.power_on([other.host.name for other in others])
    db.sim.run_until(lambda: not one.damaged, 20)
    assert (db.sim.count("damaged-tree-made-way"), aside(db)) == (1, {})


def test_what_an_earlier_process_left_is_removed_unless_it_is_needed() -> None:
    """The release before replaces and removes B-trees without knowing of these files."""
    db = written(archive=False)
    replica = db.leaders()[0]
    for group in (replica.spec.group, "removed"):
        db.sim.nodes[replica.host.name].disk.memory.pages.open(f"{group}.db{DAMAGED}1", create=True)
    power_cycle(db, [replica.host.name])
    db.sim.run_until(lambda: not aside(db), 30)


@pytest.mark.parametrize("renames", range(3))
def test_a_crash_while_a_b_tree_is_set_aside_loses_no_file(renames: int, monkeypatch: pytest.MonkeyPatch) -> None:
    pages = MemoryDisk().pages
    pool = Pool(pages)
    tree = Tree.open(pool, "g")
    tree.apply(1, [(b"key", b"value")])
    tree.close()
    before = {f"{name}{DAMAGED}1": content.read_all() for name, content in pages.contents.items()}
    steps = iter([pages.rename] * renames)

    def rename(name: str, to: str) -> None:
        if (step := next(steps, None)) is None:
            raise DiskFailed("the power is gone")
        step(name, to)

    with monkeypatch.context() as patch, pytest.raises(DiskFailed):  # noqa: PT012
        patch.setattr(pages, "rename", rename)
        set_aside(pages, "g")
    if renames:
        with pytest.raises(ImageDamaged):
            Tree.open(pool, "g")
    set_aside(pages, "g")
    assert {name: content.read_all() for name, content in pages.contents.items()} == before
    assert pool.names() == []
    pool.close()
