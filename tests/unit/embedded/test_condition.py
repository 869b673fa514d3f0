"""Whoever starts, breaks or mends an embedded cluster is answered once it can be used. Time jumps in these tests."""

from __future__ import annotations

import gc
from contextlib import contextmanager
from dataclasses import replace

import pytest

from blackstart.errors import PlatformError
from cluster.node.replicas.replica import Replica
from cluster.runtime import embedded
from cluster.serve.ad_hoc import FaultRequest
from cluster.serve.service import Service, Wishes
from cluster.sim.client import ErrorAnswer, NoAnswer, SimClient
from cluster.sim.collector import rare_collections
from cluster.topology import load
from tests.helpers.embedded import KEYED

OURS = "OURS"


@contextmanager
def served(record, disks=None):
    with Service(record, wishes=Wishes(disks)) as service:
        service.start()
        service.sim.loop.pace = None
        yield service


@pytest.fixture
def record(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    return embedded.create(replace(load("lean"), any_credentials=True))


@pytest.fixture
def service(record):
    with served(record) as it:
        yield it


def ask(service, operation, az="a", **body):
    """One attempt, without an SDK that would try again."""
    client = SimClient(service.sim, f"client-{az}", f"router-{az}", access_key=OURS)
    return service.sim.run(client.call(operation, body, timeout_s=30), 40)


def make_table(service):
    ask(service, "CreateTable", TableName="things", **KEYED)
    while ask(service, "DescribeTable", TableName="things")["Table"]["TableStatus"] != "ACTIVE":
        service.sim.run_for(0.1)


def put(service, key):
    """As SDKs do, again and again for a moment: a leader may have gone."""
    end = service.sim.now + 10.0
    while True:
        try:
            return ask(service, "PutItem", TableName="things", Item={"pk": {"S": key}})
        except (ErrorAnswer, NoAnswer):
            assert service.sim.now < end
            service.sim.run_for(0.05)


def hosts(service, az):
    """Of the zone's storage nodes."""
    return [service.running[f"storage-{az}{number}"].role.host for number in (1, 2)]


def groups(service, az):
    """As the zone's nodes know them."""
    return {name: replica.group for host in hosts(service, az) for name, replica in host.replicas.items()}


def break_(service, *select, action="power-off"):
    return service.faults.inject(FaultRequest(action, list(select), unsafe=True)).id


def test_an_account_without_tables_is_dropped_at_once_after_the_start(service):
    assert service.drop_account(OURS) == 0


def test_an_account_is_dropped_by_the_next_control_plane(service):
    make_table(service)
    for name in service.sim.running():
        service.sim.crash(name)
        service.sim.restart(name)
    assert service.drop_account(OURS) == 1
    service.sim.run_for(1)  # its replicas are cleared away


def test_without_a_control_plane_the_reason_is_told(service):
    break_(service, "role=autoadmin")
    with pytest.raises(PlatformError, match="within 20 s: the control plane has no leader") as told:
        service.drop_account(OURS)
    assert "autoadmin-a, autoadmin-b, autoadmin-c" in told.value.hint


def test_what_was_kept_is_served_as_soon_as_the_next_process_is_ready(record, tmp_path):
    with served(record, tmp_path / "disks") as first:
        make_table(first)
        put(first, "one")
    with served(record, tmp_path / "disks") as second:
        for az in "abc":
            key = {"pk": {"S": "one"}}
            asked_at = second.sim.now
            assert "Item" in ask(second, "GetItem", az, TableName="things", Key=key, ConsistentRead=True)
            assert second.sim.now - asked_at < 0.5


@pytest.mark.parametrize("broken", [["all"], ["az=b", "az=c"]])
def test_a_fault_has_ended_once_the_cluster_serves(service, broken):
    make_table(service)
    service.faults.heal(break_(service, *broken))
    for az in "abc":
        asked_at = service.sim.now
        ask(service, "PutItem", az, TableName="things", Item={"pk": {"S": az}})
        assert service.sim.now - asked_at < 0.5


def test_the_next_fault_finds_every_replica_caught_up(service):
    make_table(service)
    fault = break_(service, "az=b")
    service.sim.run_for(3)  # until log replicas stand in, of which zone c has one, too
    put(service, "without b")
    service.faults.heal(fault)
    break_(service, "az=c")
    there, gone = (groups(service, az) for az in "bc")
    assert len(there) == 4
    assert all(there[name].last_slot >= gone[name].commit > 0 for name in there)
    assert not any(group.config.learners or group.config.joint for group in gone.values())
    assert all(host.liveness.quiet_until <= host.world.now() for host in hosts(service, "b")), "they may vote"
    put(service, "without c")


def test_a_fault_beside_others_does_not_wait_for_them(service):
    make_table(service)
    service.faults.heal(break_(service, "az=b"))
    began = service.sim.now
    first, second = break_(service, "az=b"), break_(service, "az=c")
    service.faults.heal(second)
    assert service.sim.now - began < 6.0
    service.faults.heal(first)


def test_dropped_tables_do_not_wait_in_memory_for_a_collection(service):
    with rare_collections():
        for _ in range(20):
            make_table(service)
            assert service.drop_account(OURS) == 1
            service._keep_events()  # as the server's loop does after each request
        service.sim.run_for(1)
        left = sum(isinstance(each, Replica) for each in gc.get_objects())
    assert left <= 5 * 4 * 3, "four partitions on three nodes, of the tables since the last collection"
