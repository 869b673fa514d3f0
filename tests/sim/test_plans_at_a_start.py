"""The control plane repeats its plans, and one may reach a node that is still reading its disk."""

from __future__ import annotations

import msgspec
import pytest

from cluster.node.control.bootstrap import EMPTY, INITIAL
from cluster.node.control.catalog import SYSTEM_GROUP
from cluster.node.rpc import RpcError
from tests.helpers.database import SimDatabase


def test_a_repeated_plan_does_not_make_a_replica_anew_that_is_still_to_be_read() -> None:
    db = SimDatabase(1, partitions=4)
    db.rate = 60
    db.sim.run_for(2)
    name = db.leaders()[0].host.name
    last = max(db.replicas(name), key=lambda replica: replica.spec.group)
    spec, voted, made = last.spec, last.group.commit, db.sim.count("replica-created")
    where = (spec.group, spec.table, spec.start, spec.end)
    plan = (1 << 30, last.host.disk, *where, spec.replica, msgspec.to_builtins(spec.initial))

    db.power_off([name])
    db.power_on([name])
    db.sim.run_until(lambda: db.nodes[name].role.host is not last.host and bool(db.nodes[name].role.host.replicas), 5)
    host = db.nodes[name].role.host
    assert spec.group not in host.replicas
    db.sim.run(host.world.spawn(host._on_create("autoadmin-a", plan), "plan"))

    assert host.replicas[spec.group].group.last_slot >= voted > 10
    assert db.sim.count("replica-created") == made


def test_a_control_plane_node_that_still_reads_its_disk_takes_no_part_in_a_second_founding() -> None:
    db, name = SimDatabase(1), "autoadmin-b"
    before = db.nodes[name].role.host
    voted, made = before.replicas[SYSTEM_GROUP].group.commit, db.sim.count("replica-created")
    db.power_off([name])
    db.power_on([name])
    db.sim.run_until(lambda: db.nodes[name].role.host is not before, 5)
    host, bootstrap = db.nodes[name].role.host, db.nodes[name].role.admin._bootstrap
    assert not host.replicas
    assert bootstrap._state() not in (EMPTY, INITIAL)
    with pytest.raises(RpcError, match="still reading"):
        bootstrap._create("autoadmin-a", None).send(None)

    db.sim.run_until(host.recovered.is_set, 5)
    assert host.replicas[SYSTEM_GROUP].group.last_slot >= voted > 0
    assert db.sim.count("replica-created") == made
