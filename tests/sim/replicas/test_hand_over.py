"""A leader hands over to a follower that is ready: writes pause for milliseconds, none is left in doubt."""

from __future__ import annotations

from typing import Any

import pytest

from cluster.explore.cluster import ExploredCluster
from cluster.explore.plants import planted
from cluster.explore.scenario import Scenario
from cluster.gameday.plants import Planted
from cluster.gameday.watch import Memory
from cluster.node.replicas.groups import SUCCESSOR_SHOWN_S
from cluster.node.replicas.hand_over import SETTLED_WITHIN_S
from cluster.node.replicas.replica import Replica
from cluster.node.rpc import RpcError
from cluster.sim.disk import DiskProfile
from cluster.sim.properties import SUCCESSION
from tests.helpers.database import SimDatabase
from tests.helpers.pauses import Writers

PAUSE_S = 0.1


def leader_and_follower(db: SimDatabase, which: int = 0) -> tuple[Replica, Replica]:
    leader = db.leaders()[which]
    group = db.by_group()[leader.spec.group]
    return leader, next(replica for replica in group if replica is not leader)


def test_writes_go_on_within_a_tenth_of_a_second() -> None:
    db = SimDatabase(3, partitions=3)
    writers = Writers(db)
    db.sim.run_for(0.5)
    quiet_s = writers.longest_s()
    for _ in range(8):
        for which in range(3):
            leader, follower = leader_and_follower(db, which)
            asked = {"group": leader.spec.group, "to": follower.spec.replica}
            done = db.sim.call(leader.host.name, "transfer", asked)
            assert done["leader"] == follower.host.name
            assert 0 < done["pause_s"] < PAUSE_S
            db.sim.run_until(lambda follower=follower: follower.serving, PAUSE_S)
    assert quiet_s < writers.longest_s() < PAUSE_S
    assert writers.failed == []


def observed(db: SimDatabase, group: str) -> dict[str, Any]:
    """The replies to one round of the observer, taken without time passing."""
    hosts = [replica.host.name for replica in db.by_group()[group]]
    return {name: {"replicas": db.nodes[name].role.services.status()} for name in hosts}


def test_the_observer_sees_a_leader_at_every_moment_of_a_hand_over() -> None:
    db = SimDatabase(3, partitions=1)
    leader, follower = leader_and_follower(db)
    group, rounds = leader.spec.group, []
    call = db.sim.ask(leader.host.name, "transfer", {"group": group, "to": follower.spec.replica}, 2.0)
    while not call.done():
        rounds.append(observed(db, group))
        db.sim.run_for(0.0005)
    assert not all(any(it["replicas"][0]["leader"] for it in said.values()) for said in rounds)
    skewed = observed(db, group) | {follower.host.name: rounds[0][follower.host.name]}
    assert {Memory().digest(said, {}).redundancy for said in (*rounds, skewed)} == {1.0}


def test_the_observer_sees_no_leader_if_the_successor_is_silent_or_late() -> None:
    db = SimDatabase(3, partitions=1)
    leader, follower = leader_and_follower(db)
    group, successor = leader.spec.group, follower.host.name
    not_leading = {successor: observed(db, group)[successor]}
    db.sim.call(leader.host.name, "transfer", {"group": group, "to": follower.spec.replica})
    silent = {node: said for node, said in observed(db, group).items() if node != successor}
    db.sim.run_for(SUCCESSOR_SHOWN_S)
    for said in (silent, observed(db, group) | not_leading):
        assert [it.why for it in Memory().digest(said, {}).groups] == ["no leader"]


def test_a_follower_that_does_not_answer_is_handed_nothing() -> None:
    db = SimDatabase(4)
    writers = Writers(db)
    leader, follower = leader_and_follower(db)
    db.sim.crash(follower.host.name)
    with pytest.raises(RpcError, match="timeout"):
        db.sim.call(leader.host.name, "transfer", {"group": leader.spec.group, "to": follower.spec.replica})
    assert leader.serving
    assert writers.longest_s() < PAUSE_S


def test_a_follower_that_has_just_started_is_handed_nothing() -> None:
    """For as long as a lease it may promise nobody anything, itself included."""
    db = SimDatabase(4)
    leader, follower = leader_and_follower(db)
    node = follower.host.name
    db.sim.crash(node)
    db.sim.restart(node)
    db.sim.run_until(lambda: db.sim.count("recovered", node=node) == 2, 5)
    with pytest.raises(RpcError, match="has just started"):
        db.sim.call(leader.host.name, "transfer", {"group": leader.spec.group, "to": follower.spec.replica})
    assert leader.serving


def test_a_follower_that_does_not_keep_up_is_handed_nothing() -> None:
    db = SimDatabase(5)
    leader, follower = leader_and_follower(db)
    db.sim.nodes[follower.host.name].disk.profile = DiskProfile(0.2, 0.3, 0.0)
    writers = Writers(db)
    db.sim.run_for(1.0)
    with pytest.raises(RpcError, match="does not keep up"):
        db.sim.call(leader.host.name, "transfer", {"group": leader.spec.group, "to": follower.spec.replica})
    assert leader.serving
    assert writers.longest_s() < PAUSE_S + SETTLED_WITHIN_S


def test_where_the_successor_dies_somebody_else_leads_soon() -> None:
    db = SimDatabase(6)
    leader, follower = leader_and_follower(db)
    step_down = leader.relinquish

    def last_words(to: int | None = None, why: str = "") -> None:
        db.sim.loop.call_soon(lambda: db.sim.crash(follower.host.name), context=db.sim.loop.harness)
        step_down(to, why)

    leader.relinquish = last_words  # type: ignore[method-assign]
    asked = {"group": leader.spec.group, "to": follower.spec.replica}
    assert db.sim.call(leader.host.name, "transfer", asked, 5)["leader"] != follower.host.name
    db.sim.run_until(lambda: any(r.serving for r in db.by_group()[leader.spec.group]), PAUSE_S)


def begin_to_stop(db: SimDatabase, replica: Replica) -> None:
    """As on SIGTERM."""

    async def stop() -> None:
        await replica.host.stop()
        db.sim.crash(replica.host.name, lose_unsynced=False)

    context = db.sim.nodes[replica.host.name].life.context
    db.sim.loop.call_soon(lambda: replica.host.world.spawn(stop(), "stop"), context=context)


def test_a_follower_that_is_stopping_is_handed_nothing() -> None:
    db = SimDatabase(4)
    leader, follower = leader_and_follower(db)
    begin_to_stop(db, follower)
    with pytest.raises(RpcError, match="is stopping"):
        db.sim.call(leader.host.name, "transfer", {"group": leader.spec.group, "to": follower.spec.replica})
    assert leader.serving


def test_a_successor_that_begins_to_stop_before_its_election_hands_on() -> None:
    db = SimDatabase(6)
    writers = Writers(db)
    leader, follower = leader_and_follower(db)
    db.sim.ask(leader.host.name, "transfer", {"group": leader.spec.group, "to": follower.spec.replica})
    db.sim.run_until(lambda: not leader.leading, PAUSE_S)
    begin_to_stop(db, follower)
    db.sim.run_for(3.0)
    assert db.sim.count("leader-elected", node=follower.host.name, why="handed-over") == 1
    assert writers.longest_s() < 2 * PAUSE_S
    assert writers.failed == []


def handed_over(planted_bug: Planted | None) -> set[str]:
    """Which properties hand-overs under load break."""
    with ExploredCluster(Scenario(seed=7), planted_bug) as cluster:
        cluster.watch.raising = False
        cluster.deploy()
        cluster.rate = 200.0
        for _ in range(10):
            cluster.sim.run_for(0.1)
            leader = next(r for found in cluster.by_group().values() for r in found if r.spec.table and r.serving)
            cluster.sim.call(leader.host.name, "transfer", {"group": leader.spec.group})
        return set(cluster.watch.broken)


def test_a_leader_that_does_not_wait_for_its_successor_is_caught() -> None:
    assert handed_over(planted("hand-over-early")) == {SUCCESSION}
    assert handed_over(None) == set()
