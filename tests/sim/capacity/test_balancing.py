"""Replicas follow load and size to nodes with room, come to rest, and fill a node that is added under load."""

from __future__ import annotations

from itertools import accumulate

import pytest

from cluster.core.capacity.limits import Capacity, CapacityBudget
from cluster.node.config import Peer
from cluster.sim.deploy import grow, peers
from tests.helpers.database import SimDatabase

pytestmark = pytest.mark.long

NEW = Peer("storage-b2", "storage", "b", "b2", "198.18.0.99", added=True)


def held(db: SimDatabase, *nodes: str) -> list[int]:
    return [len(db.replicas(node)) for node in nodes]


def crowded(capacity: Capacity) -> SimDatabase:
    """All four partitions are on storage-b1, since storage-b2 was off when they were placed."""

    def without_one(db: SimDatabase) -> None:
        db.power_off(["storage-b2"])
        db.sim.run_for(5)

    db = SimDatabase(3, partitions=4, before_table=without_one, capacity=capacity)
    db.power_on(["storage-b2"])
    db.sim.run_for(7)
    assert held(db, "storage-b1", "storage-b2") == [4, 0], "nothing moves below the threshold"
    return db


@pytest.mark.parametrize(
    ("budget", "what"), [(CapacityBudget(writes=40), "writes"), (CapacityBudget(bytes=64 << 10), "size")]
)
def test_replicas_leave_a_node_over_its_threshold_and_come_to_rest(budget: CapacityBudget, what: str) -> None:
    db = crowded(Capacity(enforced=True, node=budget, threshold=0.55))
    db.rate = 20
    db.sim.run_until(lambda: held(db, "storage-b1", "storage-b2") == [2, 2], 40)
    db.sim.run_for(15)
    moves = [event for event in db.sim.events if event["event"] == "replacement-began"]
    assert [(move["lost"], move["successor"]) for move in moves] == [("storage-b1", "storage-b2")] * 2
    assert all(move["why"].endswith(f"of its {what}") for move in moves)
    assert {check.result for check in db.finish()} == {"ok"}


def test_a_larger_node_is_given_more() -> None:
    db = SimDatabase(4, partitions=8, capacity=Capacity(enforced=True, weights={"storage-b2": 3}))
    assert held(db, "storage-a1", "storage-a2", "storage-b1", "storage-b2") == [4, 4, 2, 6]


def test_an_added_node_takes_its_share_while_every_request_is_served() -> None:
    db = SimDatabase(5, partitions=6, nodes=peers(storage_per_zone=1))
    db.rate = 40
    grow(db.sim, db.run_node, db.configs, [NEW])
    db.sim.run_until(lambda: any(leader.host.name == NEW.name for leader in db.leaders()), 30)
    assert held(db, "storage-b1", NEW.name) == [3, 3]
    assert {check.result for check in db.finish()} == {"ok"}
    assert not [op for op in db.history if op.status >= 500]
    assert max(op.answered_ns - op.invoked_ns for op in db.history) < 0.3e9


def test_an_added_node_is_filled_four_replicas_at_a_time_and_no_further_than_its_share() -> None:
    db = SimDatabase(7, partitions=20, nodes=peers(storage_per_zone=1))
    grow(db.sim, db.run_node, db.configs, [NEW])
    db.sim.run_until(lambda: db.sim.count("replacement-done") >= 10, 30)
    db.sim.run_for(5)
    steps = {"replacement-began": 1, "replacement-done": -1}
    assert max(accumulate(steps.get(event["event"], 0) for event in db.sim.events)) == 4
    assert held(db, "storage-b1", NEW.name) == [10, 10]


def test_a_node_that_was_cut_off_hears_of_the_added_one_later() -> None:
    db = SimDatabase(6, partitions=4, nodes=peers(storage_per_zone=1))
    db.sim.network.cut(["storage-c1"], [name for name in db.sim.nodes if name != "storage-c1"])
    db.sim.run_for(5)
    grow(db.sim, db.run_node, db.configs, [NEW])
    db.sim.run_for(5)
    assert db.nodes["router-c"].config.peer(NEW.name) == NEW
    assert db.nodes["storage-c1"].config.peer(NEW.name) is None
    assert held(db, NEW.name) == [0], "no group that lacks a member moves another"
    admins = [f"autoadmin-{zone}" for zone in "abc"]
    db.power_off(admins)
    db.power_on(admins)
    db.sim.network.heal_all()
    db.sim.run_until(lambda: held(db, "storage-b1", NEW.name) == [2, 2], 30)
    assert db.nodes["storage-c1"].config.peer(NEW.name) == NEW
