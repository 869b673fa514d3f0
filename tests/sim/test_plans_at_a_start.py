"""The control plane repeats its plans, and one may reach a node that is still reading its disk."""

from __future__ import annotations

import msgspec

from cluster.node import calls
from cluster.node.control.bootstrap import USED
from cluster.node.control.catalog import SYSTEM_GROUP
from cluster.node.rpc import REQUEST
from tests.helpers.database import SimDatabase


def deliver(node, sender, method, params):
    """At this very moment; the network would take longer than the node's recovery."""
    node.rpc._on_message(sender, msgspec.msgpack.encode((REQUEST, node.rpc.new_id(), method, params)))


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
    deliver(db.nodes[name], "autoadmin-a", calls.CREATE_REPLICA, plan)
    db.sim.run_for(1)

    assert host.replicas[spec.group].group.last_slot >= voted > 10
    assert db.sim.count("replica-created") == made


def test_a_control_plane_node_that_still_reads_its_disk_takes_no_part_in_a_second_founding() -> None:
    db, name = SimDatabase(1), "autoadmin-b"
    before = db.nodes[name].role.host
    voted, made = before.replicas[SYSTEM_GROUP].group.commit, db.sim.count("replica-created")
    db.power_off([name])
    db.power_on([name])
    db.sim.run_until(lambda: db.nodes[name].role.host is not before, 5)
    host = db.nodes[name].role.host
    assert not host.replicas
    deliver(db.nodes[name], "autoadmin-a", calls.SYSTEM_CREATE, None)

    assert db.sim.call(name, calls.SYSTEM_STATE) == USED
    assert host.replicas[SYSTEM_GROUP].group.last_slot >= voted > 0
    assert db.sim.count("replica-created") == made
