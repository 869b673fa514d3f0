"""Repair works with two voters in one zone, and a repair that is slow or stuck holds up nothing else."""

import pytest

from cluster.core.control.moves import REPAIRS_MAX
from cluster.explore.cluster import ExploredCluster
from cluster.explore.faults import ExploredFaults
from cluster.explore.injections import injection_of
from cluster.explore.scenario import Action, Scenario
from cluster.node.control.state import ControlState
from cluster.node.replicas.groups import GroupServices

pytestmark = pytest.mark.long


@pytest.mark.parametrize("new_leader", [False, True])
@pytest.mark.parametrize("knobs", [{}, {"checkpoint_s": 0.5, "checkpoint_log_bytes": 3000}], ids=["log", "snapshot"])
def test_the_only_voter_of_the_second_zone_is_replaced(monkeypatch, new_leader, knobs):
    candidates = ControlState.candidates
    monkeypatch.setattr(ControlState, "candidates", lambda *a, **k: [it for it in candidates(*a, **k) if it.az != "b"])
    with ExploredCluster(Scenario(seed=1, storage=4, partitions=1, rate=30.0, knobs=knobs), None) as cluster:
        sim = cluster.sim
        cluster.deploy()
        cluster.set_load()
        sim.run_for(3)
        for node in ["storage-c1", *["storage-a1", "storage-a2"] * new_leader]:
            sim.crash(node)
            sim.restart(node, wipe=node == "storage-c1")
        sim.run_until(lambda: sim.count("replacement-done") and cluster.whole(under_load=True), 30, every_s=0.2)
        before = cluster.acknowledged()
        sim.run_until(lambda: cluster.acknowledged() > before, 5, every_s=0.2)


def test_groups_without_a_quorum_do_not_use_up_the_repairs_of_a_step():
    with ExploredCluster(Scenario(seed=1, storage=3, partitions=REPAIRS_MAX + 1), None) as cluster:
        sim = cluster.sim
        cluster.deploy()
        *lost, last = cluster.groups()
        for group in lost:
            for replica in cluster.by_group()[group]:
                plan = (cluster.acting().catalog.version, group, replica.spec.replica)
                cluster.acting().rpc.notify(replica.host.name, "destroy-replica", plan)
        sim.run_until(lambda: sim.count("replacement-began") == len(lost), 30, every_s=0.2)
        sim.crash("storage-c1")
        sim.restart("storage-c1", wipe=True)
        sim.run_until(lambda: sim.count("replacement-done", group=last), 30, every_s=0.2)


def test_a_table_is_created_while_replicas_are_being_copied(monkeypatch):
    monkeypatch.setattr(GroupServices, "_caught_up", lambda *_: False)
    with ExploredCluster(Scenario(seed=1, storage=3, partitions=REPAIRS_MAX, tables=True), None) as cluster:
        sim = cluster.sim
        cluster.deploy()
        sim.crash("storage-c1")
        sim.restart("storage-c1", wipe=True)
        sim.run_until(lambda: sim.count("replacement-began") == REPAIRS_MAX, 3)
        active = sim.count("table-active")
        ExploredFaults(cluster, injection_of).apply(1, Action("make-table", 0, 0, [], {"pick": 0}))
        sim.run_until(lambda: sim.count("table-active") > active, 1)
