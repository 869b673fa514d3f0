"""A full disk is a state that the database leaves by itself."""

from __future__ import annotations

from random import Random

import pytest

from cluster.api import OPERATIONS
from cluster.core.capacity.room import FOR_GROWTH
from cluster.node.config import ArchiveConfig, Limits
from cluster.node.replicas.trees import Trees
from cluster.sim.deploy import ARCHIVE, peers
from loadgen.dynamodb.schema import table_body
from tests.helpers.database import SimDatabase

MIB = 1 << 20
DISK_BYTES = 32 * MIB
ITEM_BYTES = 200_000
AS_SHIPPED = ArchiveConfig(ARCHIVE.url, spool_share=0.5)


class Filling(SimDatabase):
    """A table on the smallest disks that a topology allows."""

    def __init__(self, *, storage_per_zone=1, has_archive=False, partitions=1, **deployment):
        nodes = peers(storage_per_zone=storage_per_zone, archive=has_archive)
        disks = {"storage": DISK_BYTES}
        super().__init__(1, partitions=partitions, nodes=nodes, disks=disks, archive=AS_SHIPPED, **deployment)
        self._random = Random(1)
        self._key_name = table_body(self.profile, "load", 1)["KeySchema"][0]["AttributeName"]
        self.stored = {}

    def call(self, operation, **body):
        client = next(client for client in self.clients if client.world.name in self.sim.running())
        task = client.world.spawn(client.carry_out(operation, {"TableName": "load", **body}), "call")
        self.sim.run_until(task.done, 30)
        return task.result()

    def key(self, name):
        return {self._key_name: {"S": name}}

    def put(self, name, size=ITEM_BYTES):
        """Whether it was acknowledged. Time passes as at 1 MB/s."""
        value = self._random.randbytes(size // 2).hex()
        status, self.answer, *_ = self.call("PutItem", Item={**self.key(name), "v": {"S": value}})
        assert status in (200, 503)
        if status == 200:
            self.stored[name] = value
        self.sim.run_for(size / 1e6)
        return status == 200

    def delete(self, name):
        assert self.call("DeleteItem", Key=self.key(name))[0] == 200
        del self.stored[name]

    def grow_until_refused(self):
        refused = 0
        while refused < 50:
            refused = 0 if self.put(f"k{len(self.stored)}") else refused + 1
            assert len(self.stored) < 1000
        assert not self.stopped()

    def assert_all_is_there(self):
        for name, value in self.stored.items():
            status, answer, *_ = self.call("GetItem", Key=self.key(name), ConsistentRead=True)
            assert (status, value in str(answer)) == (200, True), name

    def follower(self):
        return next(name for name in ("storage-a1", "storage-b1") if name != self.leaders()[0].host.name)

    def stopped(self):
        return self.sim.count("disk-trouble")

    def disk(self, name):
        return self.sim.nodes[name].disk.memory

    def log_bytes(self, name):
        return sum(content.size for content in self.disk(name).log.contents.values())

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.sim.close()


def test_growth_is_refused_with_its_reason_and_deleting_gives_the_room_back():
    with Filling() as db:
        db.grow_until_refused()
        assert "is nearly full. Delete items or tables" in str(db.answer)
        assert len(db.stored) * ITEM_BYTES > 0.9 * (1 - FOR_GROWTH) * DISK_BYTES
        assert "nearly full" in db.nodes[db.leaders()[0].host.name].status()["refusing_writes"]
        assert all(db.put("k0") for _ in range(100)), "overwrites add nothing"
        db.assert_all_is_there()

        full = db.disk("storage-b1").used() - db.log_bytes("storage-b1")
        for name in list(db.stored)[::2]:
            db.delete(name)
        db.sim.run_for(10)
        assert db.disk("storage-b1").used() - db.log_bytes("storage-b1") < 0.6 * full
        assert db.put("new")
        db.assert_all_is_there()

        assert db.ask_control("DeleteTable", OPERATIONS["DeleteTable"].check({"TableName": "load"}))
        db.sim.run_until(lambda: not db.disk("storage-b1").pages.contents, 30)
        assert not db.stopped()


@pytest.mark.parametrize("slow", [("storage-a1", "storage-b1", "storage-c1"), ("storage-b1",)])
@pytest.mark.parametrize("partitions", [1, 4])
def test_writers_that_outrun_the_checkpoints_stop_no_node(monkeypatch, slow, partitions):
    checkpoint = Trees._checkpoint_tree

    async def slowly(trees, replica):
        await replica.host.world.sleep(0.5 / partitions if replica.host.name in slow else 0)
        return await checkpoint(trees, replica)

    monkeypatch.setattr(Trees, "_checkpoint_tree", slowly)
    with Filling(partitions=partitions) as db:
        client, end, stored = db.clients[0], db.sim.now + 20, []

        async def write(writer):
            while db.sim.now < end:
                key = db.key(f"{writer}-{db.sim.now}")
                item = {**key, "v": {"S": "x" * 300_000}}
                status, *_ = await client.carry_out("PutItem", {"TableName": "load", "Item": item})
                if status == 200:
                    stored.append(key)
                else:
                    await client.world.sleep(0.5)

        writers = [client.world.spawn(write(writer), "writer") for writer in range(40)]
        db.sim.run_until(lambda: all(writer.done() for writer in writers), 60)
        db.sim.run_for(10)
        assert not db.stopped()
        assert len(stored) * 300_000 > DISK_BYTES / 2
        assert all(db.call("DeleteItem", Key=key)[0] == 200 for key in stored)
        db.sim.run_for(10)
        assert db.put("new")


def test_a_partition_is_split_and_moved_while_there_is_room_elsewhere():
    with Filling(storage_per_zone=2) as db:
        db.grow_until_refused()
        assert len(db.stored) * ITEM_BYTES > 1.6 * (1 - FOR_GROWTH) * DISK_BYTES
        db.assert_all_is_there()


def test_a_leader_refuses_for_a_follower_that_is_fuller():
    with Filling() as db:
        follower = db.follower()
        db.disk(follower).size = DISK_BYTES * 3 // 4
        db.grow_until_refused()
        assert follower in str(db.answer)


def test_one_disk_that_something_else_has_filled_costs_no_write_but_two_do():
    with Filling() as db:
        db.disk("storage-a1").fill(DISK_BYTES // 4)
        assert all(db.put(f"k{number}", 20_000) for number in range(100))
        db.disk("storage-b1").fill(DISK_BYTES // 4)
        db.grow_until_refused()
        db.disk("storage-b1").empty()
        db.sim.run_for(3)
        assert db.put("new")


def test_one_item_can_be_overwritten_for_ever():
    with Filling() as db:
        assert all(db.put("k0") for _ in range(2 * DISK_BYTES // ITEM_BYTES))
        assert not db.stopped()


def test_restarts_do_not_add_up():
    with Filling() as db:
        for _ in range(4):
            db.put("k0")
        sizes = []
        for _ in range(12):
            db.power_off(["storage-a1"])
            db.power_on(["storage-a1"])
            db.sim.run_for(1)
            sizes.append(db.log_bytes("storage-a1"))
        assert max(sizes) < DISK_BYTES / 8


@pytest.mark.parametrize("left_bytes", [0, DISK_BYTES // 20])
def test_a_node_without_room_gives_up_its_retired_log_and_goes_on(left_bytes):
    with Filling(has_archive=True) as db:
        db.sim.partition(["archive"])
        for number in range(50):
            db.put(f"k{number % 5}")
        db.sim.run_for(4)
        db.disk(db.follower()).fill(left_bytes)
        db.put("k0", 100)
        db.sim.run_for(5)
        assert bool(db.stopped()) == (left_bytes == 0)
        db.settle()


def test_a_follower_without_room_for_two_copies_replaces_its_outdated_one():
    with Filling() as db:
        db.grow_until_refused()
        away = db.follower()
        db.power_off([away])
        for _ in range(20):
            assert db.put("k0")
        db.sim.run_for(6)
        db.power_on([away])
        db.settle(60)
        assert (db.sim.count("snapshot-installed"), db.stopped()) == (1, 0)


class LongOutage(Filling):
    """A zone and one more node are off, and nothing is archived: the log replicas must keep all log."""

    MEMORY_BYTES = 8 * MIB

    def __init__(self, has_archive):
        limits = Limits(memory_bytes=self.MEMORY_BYTES, replace_after_s=45)
        super().__init__(storage_per_zone=2, has_archive=has_archive, limits=limits)
        if has_archive:
            self.sim.partition(["archive"])
        leader = self.leaders()[0]
        self.zone_off = self.zone(next(m.zone for m in leader.group.config.voters if m.node != leader.host.name))
        self.power_off(self.zone_off)
        self.sim.run_for(8)
        leader = self.leaders()[0]
        self.leader = leader.host.name
        self.heir = next(m.node for m in leader.group.config.voters if not m.log_only and m.node != self.leader)
        self.power_off([self.heir])
        self.sim.run_for(5)

    def log_replicas(self):
        return [replica for host in self.hosts() for replica in host.log_replicas if replica.spec.table]


@pytest.mark.parametrize("has_archive", [True, False])
def test_log_replicas_keep_their_log_on_disk_up_to_a_limit_and_all_returns_by_itself(has_archive):
    with LongOutage(has_archive) as db:
        acknowledged = sum(db.put(f"k{number % 5}") for number in range(150))
        assert DISK_BYTES / 3 < acknowledged * ITEM_BYTES < DISK_BYTES * 3 / 4
        assert "no more room for the log" in str(db.answer)
        assert max(replica.group.held_bytes() for replica in db.log_replicas()) < db.MEMORY_BYTES / 8
        db.sim.run_for(30)
        assert db.sim.count("replacement-began") == 1, "its log goes to a disk that a log replica has filled"
        db.assert_all_is_there()

        db.sim.heal_network()
        db.power_on([db.heir, *db.zone_off])
        db.settle(60)
        db.sim.run_for(15)
        assert db.put("new")
        assert not db.log_replicas()
        assert not any(host.log_keeper.disk_use().held for host in db.hosts())
        assert not db.stopped()


def test_a_candidate_reads_what_log_replicas_have_on_disk_only_also_after_their_restart():
    with LongOutage(has_archive=False) as db:
        assert all(db.put(f"k{number}") for number in range(40))
        standing = [replica.carrier.name for replica in db.log_replicas()]
        db.power_off([db.leader, *standing])
        db.power_on([db.heir, *standing])
        db.sim.run_until(lambda: bool(db.leaders()), 30)
        assert db.sim.count("missing-log-read") == 1
        db.until(lambda: db.call("GetItem", Key=db.key("k0"), ConsistentRead=True)[0] == 200, 5)
        db.assert_all_is_there()
