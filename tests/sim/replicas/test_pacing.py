"""Copies and digests give way to clients, and those who wait for them wait for as long as they make progress."""

import asyncio
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from cluster.gameday.faults.drain import STUCK_S, Draining
from cluster.gameday.simulated.scrub import SimCalls
from cluster.node.config import Limits
from cluster.node.replicas.pacing import Pacer
from cluster.node.replicas.transfer import CALL_TIMEOUT_S, SESSIONS_MAX
from cluster.node.replicas.trees import Trees
from cluster.node.storage.scrub_group import scrub_group
from cluster.store import btree
from tests.helpers.database import SimDatabase

MIB = 1 << 20


@pytest.mark.parametrize(
    ("busy", "backlog", "rests"), [(True, 0, [1, 2]), (True, 16 * MIB, [0.5, 1]), (True, 32 * MIB, []), (False, 0, [])]
)
def test_copies_share_one_rate_and_hurry_as_writes_pile_up(busy, backlog, rests):
    slept = []

    async def sleep(seconds):
        slept.append(seconds)

    world, load = SimpleNamespace(now=lambda: 0.0, sleep=sleep), SimpleNamespace(is_busy=lambda: busy)
    pacer = Pacer(world, load, Limits(copy_bytes_per_s=MIB))
    for _ in range(2):
        asyncio.run(pacer.copied([(b"k", bytes(MIB))], backlog))
    assert slept == pytest.approx(rests, rel=0.01)


def test_a_copy_rests_longer_when_its_reads_are_slow():
    world = SimpleNamespace(now=lambda: 0.0, sleep=AsyncMock())
    asyncio.run(Pacer(world, SimpleNamespace(is_busy=lambda: True), Limits()).copied([(b"k", b"v")], took_s=0.05))
    world.sleep.assert_awaited_once_with(0.2)


def test_a_scrub_waits_for_digests_that_make_progress(monkeypatch):
    monkeypatch.setattr(btree, "BYTES_PER_READ", 1)
    db = SimDatabase(1, partitions=1, limits=Limits(copy_bytes_per_s=2000))
    with db.sim:
        db.rate = 60
        db.sim.run_for(4)
        leader, calls = db.leaders()[0], SimCalls(db.sim)
        members, began = [member.node for member in leader.group.config.voters], calls.now()
        result = db.sim.run(scrub_group(calls, leader.spec.group, leader.host.name, members, digest_s=0.4))
        assert (result.missing, result.differences) == ({}, [])
        assert calls.now() - began > 3 * 0.4


@pytest.mark.parametrize(
    ("bytes_per_s", "restart_s", "said"),
    [
        (1000, 999, "1 replica moved away"),
        (1000, 30, "1 replica moved away"),
        (0, 999, "could not be moved yet: no copy has begun"),
        (1000, 5, "could not be moved yet: a copy keeps starting again"),
    ],
)
def test_a_drain_waits_for_a_copy_that_makes_progress(bytes_per_s, restart_s, said):
    pauses = []

    def call(node, method, params, timeout_s):
        if node == "new":
            return {"replicas": [{"copied_bytes": int(sum(pauses) % restart_s * bytes_per_s)}]}
        leaving = ["g"] if sum(pauses) < 3 * STUCK_S else []
        old = {"leads": [], "leaving": leaving, "staying": [], "targets": ["new"], "pause_s": 0.0}
        return {"drained": {"old": old}, "needed_by": []}

    assert said in Draining(call, ["admin"], pauses.append).drain(["old"])


def test_many_slow_copies_do_not_rest_until_their_calls_time_out():
    world = SimpleNamespace(now=lambda: 0.0, sleep=AsyncMock())
    pacer = Pacer(world, SimpleNamespace(is_busy=lambda: True), Limits())
    for _ in range(SESSIONS_MAX):
        asyncio.run(pacer.copied([(b"k", b"v")], took_s=1.0))
    assert world.sleep.await_args.args[0] < CALL_TIMEOUT_S / 2


def test_memtables_do_not_pile_up_behind_the_slow_checkpoints_of_large_trees(monkeypatch):
    monkeypatch.setattr(btree, "LARGE_BYTES", 0)
    monkeypatch.setattr(btree, "OVERGROWN_BYTES", 0)
    checkpoint = Trees._checkpoint_tree

    async def slowly(trees, replica):
        await asyncio.sleep(1)
        return await checkpoint(trees, replica)

    db = SimDatabase(1, partitions=4, limits=Limits())
    with db.sim:
        monkeypatch.setattr(Trees, "_checkpoint_tree", slowly)
        db.rate = 60
        db.sim.run_for(10)
        applied = {leader: leader.applied for leader in db.leaders()}
        db.sim.run_for(10)
        assert all(leader.tree_position >= slot > 20 for leader, slot in applied.items())
        assert max(leader.rows.sealed for leader in applied) <= 2


@pytest.mark.parametrize(("order", "first_calls"), [(-1, [32, 1, 32, 32, 32, 32, 32, 8, "write"]), (1, ["write", 1])])
def test_reads_do_not_wait_for_all_the_disk_reads_of_a_large_memtable(monkeypatch, order, first_calls):
    monkeypatch.setattr(btree, "LARGE_BYTES", 0)
    db = SimDatabase(1, partitions=1, limits=Limits())
    with db.sim:
        leader = db.leaders()[0]
        leader.tree.large, trees, keys = True, leader.host.trees, [b"\xff%04d" % n for n in range(200)][::order]
        calls, get_many, apply = [], btree.Tree.get_many, leader.tree.apply
        monkeypatch.setattr(btree.Tree, "get_many", lambda tree, some: calls.append(len(some)) or get_many(tree, some))
        leader.tree.apply = lambda *given: calls.append("write") or apply(*given)
        for key in keys:
            leader.rows.apply(leader.applied, key, b"row")
        leader.rows.seal()
        flush = leader.host.world.spawn(trees.flush(leader), "flush")
        leader.host.world.spawn(trees.read_tree(leader, [b"wanted"]), "read")
        db.sim.run_until(flush.done, 5)
        db.sim.run_for(0.1)
        assert calls[: len(first_calls)] == first_calls
