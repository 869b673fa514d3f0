"""The control plane names failed nodes of any role, one at a time, and no others."""

import pytest

from cluster.explore.recovering import CONTROL, of_role
from cluster.node.rpc import RpcError
from tests.helpers.database import SimDatabase

AFTER_S = 20.0


@pytest.fixture
def db():
    made = SimDatabase(3)
    with made.sim:
        yield made


def ask(db, method, params):
    (acting,) = [name for name in of_role(db, CONTROL) if db.sim.call(name, "status")["acting"]]
    return db.sim.call(acting, method, params, 5.0)


def named(db, looks, every_s=3.5):
    found = []
    for _ in range(looks):
        found.append(ask(db, "failed-node", AFTER_S))
        db.sim.run_for(every_s)
    return found


def test_nodes_that_are_dead_or_hang_are_named_once_their_time_is_over(db):
    db.sim.crash("memds-b")
    db.sim.pause("storage-c1")
    assert named(db, 7) == [None] * 4 + ["memds-b", "storage-c1", None]


@pytest.mark.parametrize(("looks", "every_s"), [(7, 0.0), (2, AFTER_S)])
def test_neither_many_looks_nor_a_long_time_are_enough_alone(db, looks, every_s):
    db.sim.crash("memds-b")
    assert not any(named(db, looks, every_s))


def test_one_answer_makes_up_for_all_silence(db):
    for _ in range(2):
        db.sim.pause("memds-b")
        assert not any(named(db, 4))
        db.sim.resume("memds-b")
        assert not any(named(db, 1))


def test_a_drained_node_may_stay_off(db):
    ask(db, "drain", {"nodes": ["storage-c1"]})
    db.sim.crash("storage-c1")
    assert not any(named(db, 7))


def test_a_leader_whose_lease_has_just_ended_refuses_and_does_not_crash(db):
    admins = of_role(db, CONTROL)
    (leader,) = [name for name in admins if db.sim.call(name, "status")["acting"]]
    (replica,) = db.host(leader).replicas.values()
    db.sim.partition([leader], admins)
    db.sim.run_until(lambda: not replica.serving, 5, every_s=0.001)
    with pytest.raises(RpcError, match="deposed"):
        db.sim.call(leader, "failed-node", AFTER_S)
