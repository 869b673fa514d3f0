"""Snapshots in the archive, and the deletion of log that they cover."""

from __future__ import annotations

import msgspec
import pytest

from cluster.explore import recovering
from cluster.explore.recovering import CONTROL, STORAGE
from cluster.gameday.evidence.scrub import ScrubTarget, partitions, rebuild_at, scrub_one
from cluster.gameday.simulated.scrub import SimCalls, SimReader
from cluster.gameday.watch import placement
from cluster.node.archive.reference import Reference, place_of
from cluster.node.storage.backups import archived_log, sorting
from tests.helpers.accounts import index
from tests.helpers.backups import EAGER, ArchivedScene
from tests.helpers.splitting import split


def scrubbed(scene: ArchivedScene) -> list[Reference]:
    """The scrub's references, each of which is what its group's leader holds."""
    sim, found = scene.sim, []
    for name in ("storage-a1", "storage-b1", "storage-c1"):
        host = scene.nodes[name].role.host
        for replica in [r for r in host.replicas.values() if r.serving and r.spec.table == "orders"]:
            at = {"group": replica.spec.group}
            at |= sim.call(name, "barrier", at)
            copy = sim.run(rebuild_at(SimCalls(sim), SimReader(sim), place_of(host.config, replica.spec), at["slot"]))
            assert (copy.problems, copy.digest().digest) == ([], sim.call(name, "digest", at)["digest"])
            found.append(copy)
    assert found
    return found


def test_restore_and_scrub_begin_at_the_closest_snapshot(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sorting, "PART_BYTES", 500)
    monkeypatch.setattr(archived_log, "PART_BYTES", 500)
    scene = ArchivedScene(limits=msgspec.structs.replace(EAGER, sort_run_bytes=1500)).make(1)
    moments = []
    for turn in range(3):
        scene.put(str(turn), range(10 * turn, 10 * turn + 30))
        scene.delete(turn)
        moments.append((scene.moment(), scene.items()))
        scene.put("later", range(8, 12))
        scene.until(lambda: len(scene.objects("/orders/", ".snapshot-0")) > turn)  # noqa: B023
    leaders = {(e["group"], e["node"]) for e in scene.sim.events if e["event"] == "leader-elected"}
    assert not leaders & {(e["group"], e["node"]) for e in scene.sim.events if e["event"] == "snapshot-archived"}
    scene.store.remove(scene.objects("/orders/", ".log")[0])
    scrubbed(scene)
    for number, (at, items) in enumerate(moments[1:]):
        scene.restore(f"back-{number}", at)
        assert scene.items(f"back-{number}") == items


def test_the_log_stands_in_for_a_damaged_snapshot() -> None:
    scene = ArchivedScene(limits=EAGER).make(1)
    scene.put("x", range(20))
    scene.until(lambda: scene.sim.count("snapshot-archived"))
    scene.store.write_small(scene.objects(".snapshot-0")[0], b"rot")
    scene.restore("back")
    assert scene.items("back") == scene.items()
    assert scene.sim.count("snapshot-withdrawn")


@pytest.mark.long
def test_log_outside_the_window_goes_but_nothing_that_is_needed() -> None:
    scene = ArchivedScene(limits=EAGER).make(1)
    scene.put("first", range(30))
    first, backup = scene.items(), scene.back_up()
    parent = f"/orders/{split(scene, 'orders')['group']}/"
    scene.age(20)
    scene.put("second", range(20, 60))
    at, second = scene.moment(), scene.items()
    scene.age(20)
    scene.put("third", range(50, 90))
    scene.sim.run_for(6)
    assert scene.objects(parent), "the children have no snapshot yet that is older than the window"
    scene.restore("back", at)
    assert scene.items("back") == second

    at, third = scene.moment(), scene.items()
    scene.age(20)
    scene.put("fourth")
    scene.until(lambda: not scene.objects(parent))
    assert not scene.objects("/orders/", "0001.log")
    scrubbed(scene)
    scene.restore("later", at)
    assert scene.items("later") == third
    assert scene.from_backup(backup, "oldest") == first


def test_without_recovery_a_day_of_log_stays_for_streams() -> None:
    scene = ArchivedScene(limits=EAGER).make(1, recovery=False)
    scene.put("x")
    scene.until(lambda: scene.objects("/orders/"))
    stranger = scene.objects("/orders/")[0].rpartition("/")[0] + "/.DS_Store"
    scene.store.write_small(stranger, b"")
    for days, trimmed in ((0, 0), (1.05, 0), (0.05, 1)):
        scene.age(days)
        scene.put("x", range(20))
        scene.sim.run_for(6)
        assert scene.sim.count("archive-trimmed") == trimmed
    assert scene.objects(stranger)


def test_a_deleted_tables_log_goes_after_a_day_but_not_its_backup_nor_the_log_of_its_namesake() -> None:
    scene = ArchivedScene().make(1, GlobalSecondaryIndexes=[index("pk")])
    scene.put("first")
    split(scene, "orders")
    first = scene.items()
    scene.until(lambda: scene.objects("/orders~"))
    scene.call("DeleteTable", TableName="orders")
    scene.until(lambda: not scene.call("ListTables")["TableNames"])
    old = set(scene.objects("/orders"))
    scene.make(1).put("second")
    scene.age(1)
    assert old < set(scene.objects("/orders"))
    scene.age(0.1)
    scene.until(lambda: old.isdisjoint(scene.objects("/orders")))
    scene.restore("back")
    assert scene.items("back") == scene.items()
    (backup,) = scene.call("ListBackups", BackupType="SYSTEM")["BackupSummaries"]
    assert scene.from_backup(backup["BackupArn"], "oldest") == first


def test_a_scrub_finds_a_damaged_snapshot_and_withdraws_it() -> None:
    scene = ArchivedScene(limits=EAGER).make(1)
    scene.put("x", range(20))
    scene.until(lambda: scene.sim.count("snapshot-archived"))
    (name,) = scene.objects(".snapshot-0")
    scene.store.write_small(name, b"rot")
    sim, roles = scene.sim, {config.name: config.role for config in scene.configs}
    target = ScrubTarget(scene.configs[0].cluster, roles, dict.fromkeys(roles, ""), SimReader(sim), heal=True)
    (part,) = partitions(placement(sim, roles))
    assert sim.run(scrub_one(SimCalls(sim), target, part)).reference.damaged == [name]
    scrubbed(scene)


@pytest.mark.long
def test_a_trimmed_chain_and_backups_outlive_all_disks() -> None:
    scene = ArchivedScene(limits=EAGER).make(1)
    scene.put("first", range(30))
    first, backup = scene.items(), scene.back_up()
    split(scene, "orders")
    scene.age(40)
    scene.put("second", range(20, 60))
    scene.age(40)
    scene.put("third")
    before, at = scene.items(), scene.moment()
    scene.until(lambda: not scene.objects("/orders/", "0001.log"))
    scene.sim.run_for(4)
    recovering.lose(scene, STORAGE, CONTROL)
    found = recovering.inventory(scene)
    assert (found.lost(), found.unknown) == ([], [])
    recovering.begin(scene, found, STORAGE, CONTROL)
    assert scene.items() == before
    assert scene.from_backup(backup, "oldest") == first
    with pytest.raises(Exception, match="InvalidRestoreTime"):
        scene.restore("never", at)
    scene.restore("back", scene.moment())
    assert scene.items("back") == before


@pytest.mark.long
def test_the_window_begins_anew_behind_a_hole_in_the_archive() -> None:
    small = {"tail_step_bytes": 1000, "tail_steps": 1, "checkpoint_s": 0.5, "checkpoint_log_bytes": 1000}
    scene = ArchivedScene(limits=msgspec.structs.replace(EAGER, **small)).make(1)
    scene.sim.run_for(2)
    scene.sim.crash("archive")
    for node in ("storage-a1", "storage-b1", "storage-c1"):  # as if no room were left for unarchived log
        scene.nodes[node].role.host.trees.trim = lambda replica, checkpoint: replica.log.trim(checkpoint)
    at = scene.moment()
    for _ in range(3):
        scene.put("x" * 500)
        scene.sim.run_for(4)
    scene.sim.restart("archive")
    scene.until(lambda: scene.sim.count("recovery-window-shortened"), 60)
    with pytest.raises(Exception, match="InvalidRestoreTime"):
        scene.restore("never", at)
    scene.restore("back")
    assert scene.items("back") == scene.items()


@pytest.mark.long
def test_a_commit_that_is_older_than_a_snapshot_still_finishes_its_transaction() -> None:
    scene = ArchivedScene(limits=EAGER).make(2)
    puts = [{"Put": {"TableName": "orders", "Item": {"pk": {"S": f"t{n}"}, "v": {"S": "x" * 500}}}} for n in range(8)]
    for node in ("storage-a1", "storage-b1", "storage-c1"):  # the second partition hears of no commit
        methods = scene.nodes[node].role.host.rpc._methods
        commit, decoder = methods["txn-commit"]
        methods["txn-commit"] = lambda *told, commit=commit: told[1][0].endswith("0") and commit(*told), decoder
    assert "500" in scene.refused("TransactWriteItems", TransactItems=puts)
    scene.until(lambda: len(scene.objects("/orders/", ".snapshot-0")) == 2)
    scene.age(0.002)
    scene.restore("back", scene.moment())
    assert 0 < len(scene.items()) < len(scene.items("back")) == 8
