"""What a cluster that was recovered before makes of the transactions that its ledger still names."""

from __future__ import annotations

from cluster.core.paxos.messages import DATA
from cluster.core.transactions import LEDGER
from cluster.explore.recovering import CONTROL, STORAGE, begin, finish, inventory, lose
from cluster.node.replicas import payload
from cluster.sim.deploy import peers
from cluster.sim.invariants import Invariants
from tests.sim.test_recovery import ARCHIVED_S, end_at, log_of
from tests.sim.test_transactions import KEYS, Scene, check, put


def test_no_part_is_missed_of_a_transaction_that_came_back_whole() -> None:
    scene = Scene(1, nodes=peers(archive=True))
    with scene.sim:
        scene.write(check(KEYS[0], "attribute_not_exists(pk)"), *(put(key, 2) for key in KEYS[1:]))
        scene.sim.run_for(ARCHIVED_S)
        lose(scene, STORAGE, CONTROL)
        decisions, scene.watch = scene.watch.decisions, Invariants(scene.sim)
        scene.watch.decisions = decisions
        for one in inventory(scene).found:
            log = log_of(scene, one) if one.table == LEDGER else []
            if written := [entry.slot for entry in log if entry.kind == DATA and payload.decode(entry.payload).writes]:
                end_at(scene, one, written[-1] - 1)  # before its completion, so the ledger still names its items
        found = inventory(scene)
        assert not found.torn
        begin(scene, found, STORAGE, CONTROL)
        finish(scene)
        scene.sim.run_for(ARCHIVED_S)
        assert not inventory(scene).torn
