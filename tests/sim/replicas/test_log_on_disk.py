"""The retained log is on disk: a new segment does not write it again, and no hold is limited by memory."""

import pytest

from cluster.core.side import META
from cluster.node.config import Limits
from cluster.node.replicas.driver import GroupDriver
from cluster.sim.deploy import peers
from tests.helpers.database import SimDatabase

pytestmark = pytest.mark.long

SEGMENT_BYTES, STEP_BYTES = 256 << 10, 2000
A = "storage-a1"


def database(tail_steps, partitions=1, **limits):
    limits |= {"log_segment_bytes": SEGMENT_BYTES, "checkpoint_s": 0.5, "checkpoint_log_bytes": 3000}
    limits = Limits(tail_step_bytes=STEP_BYTES, tail_steps=tail_steps, **limits)
    db = SimDatabase(1, partitions=partitions, limits=limits, nodes=peers(storage_per_zone=1))
    db.rate = 20
    return db


def a_follower(db):
    return next(name for name in ("storage-a1", "storage-b1") if name != db.leaders()[0].host.name)


def test_what_is_written_again_does_not_grow_with_the_retained_log(monkeypatch):
    sizes, restate = [], GroupDriver.restate
    monkeypatch.setattr(GroupDriver, "restate", lambda driver: sizes.append(restate(driver)) or sizes[-1])
    db = database(tail_steps=1000)
    db.sim.run_for(12)
    (replica,) = db.replicas(A)
    assert replica.log.first_slot == 1
    assert len(sizes) > 15
    assert max(sizes) < replica.log.retention.bytes / 10 > replica.log.cached_bytes


def test_a_follower_that_was_away_catches_up_from_disk_also_after_the_others_have_restarted():
    db = database(tail_steps=1000)
    db.sim.run_for(1)
    away = a_follower(db)
    others = [name for name in ("storage-a1", "storage-b1", "storage-c1") if name != away]
    (behind,) = db.replicas(away)
    db.power_off([away])
    db.sim.run_for(8)
    db.power_off(others)
    db.power_on(others)
    db.sim.run_for(4)
    assert db.leaders()[0].group.first_slot > behind.group.last_slot + 50
    db.power_on([away])
    assert {result.result for result in db.finish()} == {"ok"}
    assert db.sim.count("snapshot-installed") == 0


def test_one_copy_heals_a_replica_while_more_is_written_than_memory_holds():
    memory_bytes = 20_000
    db = database(tail_steps=2, memory_bytes=memory_bytes, snapshot_rows=1)
    away = a_follower(db)
    db.power_off([away])
    db.sim.run_for(5)
    leader = db.leaders()[0]
    for pair in ((away, leader.host.name), (leader.host.name, away)):
        db.sim.network.shape(*pair, db.sim.network.default._replace(delay_s=0.2))
    before = leader.log_bytes
    db.power_on([away])
    db.sim.run_until(lambda: db.sim.count("snapshot-installed") > 0, 60)
    assert leader.log_bytes - before > 2 * memory_bytes > 4 * leader.log.cached_bytes
    db.sim.run_until(lambda: db.replicas(away)[0].applied > leader.applied - 50, 60)
    assert db.sim.count("snapshot-installed") == 1


def test_an_idle_group_keeps_no_old_segment_alive():
    db = database(tail_steps=2, partitions=2)
    db.sim.run_for(3)
    host, (idle, _) = db.host(A), db.replicas(A)
    db.rate = 0
    db.sim.run_for(1)
    (*_, newest) = host.history.runs_before(idle.stream, idle.group.first_slot)
    busy = next(replica for replica in db.leaders() if replica.stream != idle.stream)

    async def fill():
        for _ in range(600):
            await busy.write([(META + b"filler", bytes(200))])
            await busy.host.world.sleep(0.02)

    db.sim.run_until(busy.host.world.spawn(fill(), "fill").done, 60)
    runs = host.history.runs_before(idle.stream, idle.group.first_slot)
    assert runs[-1].last >= newest.last
    assert min(run.segment for run in runs) > newest.segment
    assert len(host.history.segments()) + len(host.wal.segments()) <= 5


def test_damage_to_entries_that_have_left_memory_costs_a_copy_and_no_vote():
    db = database(tail_steps=1000)
    db.sim.run_for(1)
    away = a_follower(db)
    db.power_off([away])
    db.sim.run_for(8)
    host = db.leaders()[0].host
    for segment in (*host.history.segments(), *host.wal.segments()):
        content = db.sim.nodes[host.name].disk.memory.log.contents[segment.name]
        content.replace(bytes(byte ^ (at % 4096 == 4000) for at, byte in enumerate(content.data)))
    db.power_on([away])
    assert {result.result for result in db.finish()} == {"ok"}
    assert db.sim.count("log-damage", by="read") >= 1
    assert (db.sim.count("snapshot-installed"), db.sim.count("replica-quarantined")) == (1, 0)
