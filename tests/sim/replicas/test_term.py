"""A leader's tasks and state survive a pause in serving, and end with its ballot."""

import weakref

import pytest

from cluster.core.partition.lifecycle import ReplicaState
from cluster.core.side import META
from cluster.node.replicas.term import NotServing, TermLocal, TermOver
from cluster.sim.collector import rare_collections
from tests.helpers.database import SimDatabase

ROWS = [(META + b"test-%d" % number, b"x") for number in range(5)]


@pytest.fixture
def db():
    return SimDatabase(1, partitions=1)


def term_of(db):
    leader = db.leaders()[0]
    return leader.host.terms.serving(leader.spec.group)


def test_a_write_waits_for_a_failed_transfer_and_can_be_read_in_pages(db):
    async def write_and_walk():
        await term.write(ROWS)
        return [page async for page in term.walk(META + b"test-", META + b"test.", 2)]

    term = term_of(db)
    term._replica.lifecycle.pause(ReplicaState.TRANSFERRING)
    with pytest.raises(NotServing):
        db.sim.run(term.try_write(ROWS))
    term.world.call_at(term.world.now() + 1, lambda: term._replica.lifecycle.resume(ReplicaState.TRANSFERRING))
    assert db.sim.run(write_and_walk()) == [ROWS[:2], ROWS[2:4], ROWS[4:]]


def test_the_same_replica_leads_again_in_another_term(db):
    term, local, ended = term_of(db), TermLocal(lambda term: []), []
    local.of(term).append("state")
    term.on_end.append(lambda: ended.append(True))
    term._replica.relinquish()
    db.sim.run_for(3)
    if not term._replica.leading:
        db.sim.call(db.leaders()[0].host.name, "transfer", {"group": term.spec.group, "to": term.spec.replica}, 5)
    db.sim.run_until(lambda: term._replica.serving, 5)
    assert (ended, local.of(term_of(db))) == ([True], [])
    with pytest.raises(TermOver):
        db.sim.run(term.write(ROWS))


def test_a_decision_lets_go_of_its_rows_without_the_garbage_collector(db):
    def act(found):
        return found

    alive = weakref.ref(act)
    with rare_collections():
        assert db.sim.run(term_of(db).decide([META + b"absent"], act)) == {META + b"absent": None}
        db.sim.run_for(0.1)
        del act
        assert alive() is None
