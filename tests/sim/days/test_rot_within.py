"""Rot that a node meets while it does something else: giving its rows to a peer, or reading its own disk."""

from __future__ import annotations

import pytest

from cluster.node.replicas.host import ReplicaHost
from cluster.node.replicas.replica import Replica
from cluster.sim.disk import DiskProfile
from cluster.store.anatomy import Extent, tree_extents
from tests.helpers.database import SimDatabase


def settled() -> tuple[SimDatabase, Replica, list[Replica]]:
    """A database at rest, the leader's replica of one of its groups, its B-tree closed, and the other members."""
    db = SimDatabase(1)
    db.rate = 30
    db.sim.run_for(3)
    db.rate = 0
    found = [replica for name in db.sim.running() for replica in db.replicas(name) if replica.spec.table]
    leader = next(replica for replica in found if replica.serving)
    others = [r for r in found if r.spec.group == leader.spec.group and r is not leader]
    for replica in (leader, *others):
        replica.seal()
    db.sim.run_for(2)
    assert leader.tree.rest(), "what it reads next comes from the disk"
    return db, leader, others


def flip(db: SimDatabase, replica: Replica, kind: str) -> Extent:
    """Flip a bit in a live page of a replica's B-tree."""
    contents = db.sim.nodes[replica.host.name].disk.memory.pages.contents
    name = replica.spec.group + ".db"
    found = tree_extents(replica.spec.group, name, bytes(contents[name].data), bytes(contents[name + "-wal"].data))
    page = next(extent for extent in found if extent.live and kind in extent.what)
    for data in (contents[page.file].data, contents[page.file].durable):
        data[page.offset + 99] ^= 16
    return page


def flip_in_the_log(db: SimDatabase, node: str) -> str:
    """Flip a bit in a node's oldest log segment, and return its name."""
    contents = db.sim.nodes[node].disk.memory.log.contents
    name = next(name for name in sorted(contents) if name.startswith("wal-0"))
    for data in (contents[name].data, contents[name].durable):
        data[len(data) // 2] ^= 1
    return name


def test_a_giver_that_meets_a_bad_page_gives_none_of_it_and_mends_itself() -> None:
    db, leader, (other, third) = settled()
    page = flip(db, leader, "leaf of a table")
    other.host.transfer.rebuild(other, "wanted by the test", [leader.host.name])
    me, group = leader.host.name, leader.spec.group
    db.sim.run_until(lambda: db.sim.count("tree-damage", node=me, group=group, by="transfer") > 0, 10)
    event = next(e for e in db.sim.events if e["event"] == "tree-damage")
    assert (event["file"], event["offset"]) == (page.file, page.offset)
    db.sim.run_until(lambda: db.sim.count("snapshot-installed", node=me, group=group) > 0, 20)
    db.sim.run_until(lambda: not other.damaged and not leader.damaged, 20)
    assert third.tree.digest().digest == leader.tree.digest().digest == other.tree.digest().digest


@pytest.mark.parametrize("kind", ["leaf of a table", "leaf of an index"])
def test_the_scrub_of_the_disk_finds_what_nobody_reads(kind: str) -> None:
    db, leader, _ = settled()
    page = flip(db, leader, kind)
    answer = db.sim.call(leader.host.name, "scrub-disk", {}, 10.0)
    assert answer["bad"] == 1
    assert answer["bytes"] > 0
    event = next(e for e in db.sim.events if e["event"] == "tree-damage")
    assert (event["by"], event["file"], event["offset"]) == ("scrub", page.file, page.offset)
    db.sim.run_until(lambda: db.sim.count("snapshot-installed", group=leader.spec.group) > 0, 20)
    assert db.sim.call(leader.host.name, "scrub-disk", {}, 10.0)["bad"] == 0


def test_who_asks_during_a_slow_round_is_told_what_that_round_still_finds() -> None:
    db, leader, _ = settled()
    me = leader.host.name
    slow = db.sim.ask(me, "scrub-disk", {"bytes_per_s": 1000}, 100.0)
    db.sim.run_for(1)
    flip_in_the_log(db, me)
    assert not slow.done()
    assert db.sim.call(me, "scrub-disk", {}, 20.0)["bad"] >= 1
    assert slow.result()["bad"] >= 1


def test_a_log_that_rots_costs_no_vote_while_its_node_lives() -> None:
    db, leader, _ = settled()
    me = leader.host.name
    name = flip_in_the_log(db, me)
    assert db.sim.call(me, "scrub-disk", {}, 10.0)["bad"] >= 1
    assert db.sim.count("log-renewed", node=me) == 1
    assert name not in db.sim.nodes[me].disk.memory.log.contents
    db.power_off([me])
    db.sim.run_for(1)
    db.power_on([me])
    db.sim.run_for(5)
    assert db.sim.count("replica-quarantined") == 0
    assert [(r.name, r.result) for r in db.finish() if r.result != "ok"] == []


def test_a_scrub_during_recovery_costs_no_vote(monkeypatch) -> None:
    db, leader, _ = settled()
    me, restore = leader.host.name, ReplicaHost._restore
    groups = {replica.spec.group for replica in db.replicas(me)}

    async def slowly(host, *arguments):
        await host.world.sleep(1.0)
        await restore(host, *arguments)

    def power_cycle():
        db.power_off([me])
        db.power_on([me])
        db.sim.run_for(0.5)

    with monkeypatch.context() as patch:
        patch.setattr(ReplicaHost, "_restore", slowly)
        power_cycle()
        flip_in_the_log(db, me)
        assert db.sim.call(me, "scrub-disk", {}, 20.0)["bad"] >= 1
    power_cycle()
    assert {replica.spec.group for replica in db.replicas(me)} == groups
    assert db.sim.count("replica-quarantined") == 0


def test_a_replica_that_is_removed_during_a_checkpoint_is_not_said_to_be_damaged() -> None:
    db = SimDatabase(1)
    host = db.leaders()[0].host
    replica = next(one for one in host.replicas.values() if one.spec.table)
    removed = host.world.spawn(host.destroy(replica.spec.group, replica.spec.replica), "destroy")
    db.sim.run_until(removed.done, 5)
    checkpoint = host.world.spawn(host.trees.checkpoint(replica), "checkpoint")
    db.sim.run_until(checkpoint.done, 5)
    assert (db.sim.count("tree-damage"), db.sim.count("rebuild-began")) == (0, 0)


@pytest.mark.parametrize(("rate", "slower"), [(60, True), (0, False)])
def test_a_scrub_of_the_disk_gives_way_only_while_there_are_clients(rate: int, slower: bool) -> None:
    db, leader, _ = settled()
    me = leader.host.name
    db.sim.nodes[me].disk.profile = DiskProfile(call_s=0.05, stall_probability=0.0)
    db.rate = rate
    leader.host.trees.load.is_busy()  # or its first answer would count the load before
    db.sim.run_for(2)
    at_full_speed = db.sim.call(me, "scrub-disk", {}, 20.0)["seconds"]
    giving_way = db.sim.call(me, "scrub-disk", {"give_way": True}, 20.0)["seconds"]
    assert (giving_way > 2 * at_full_speed) == slower
