"""The self-test passes on both runtimes, and fails for a fault that does nothing or leaves something."""

from __future__ import annotations

import json
import os

import pytest

from blackstart.fault import Spec
from chaos import cli
from chaos.machines.agent.targetops.inside import wait_until
from chaos.nemesis.leftovers import OwnerMarks, collect
from chaos.nemesis.nemesis import Nemesis
from cluster.gameday.machines.cluster import ClusterMachine
from tests.unit.faults.plug_in import with_plug_in

pytestmark = [pytest.mark.root, pytest.mark.long, pytest.mark.skipif(os.geteuid() != 0, reason="needs root")]
BAD = """
class Idle(SmallMtu):
    "Does nothing."
    name = "acme.idle"
    def inject(self, victim): pass

class Untidy(SmallMtu):
    "Is not undone."
    name = "acme.untidy"
    def undo(self, victim): return []
"""


@pytest.mark.slow
@pytest.mark.timeout(300)
@pytest.mark.parametrize("runtime", ["local", pytest.param("docker", marks=pytest.mark.docker)])
def test_every_kind_passes(runtime):
    assert cli.run(["fault", "selftest", "--runtime", runtime]) == 0


@pytest.mark.slow
def test_plug_ins_are_tried_and_bad_ones_fail(tmp_path):
    kinds = ("acme.small-mtu", "acme.idle", "acme.untidy")
    done = with_plug_in(tmp_path, BAD, "fault", "selftest", *kinds, "--runtime", "local", "--json")
    assert done.returncode == 1, done.stderr
    outcomes = {it["kind"]: f"{it['result']}: {it['detail']}" for it in json.loads(done.stdout)["outcomes"]}
    assert outcomes["acme.small-mtu"] == "passed: its MTU is 576"
    assert outcomes["acme.idle"].startswith("failed: mismatch")
    assert outcomes["acme.untidy"].startswith("failed: left behind: links: eth0 576")


def bring_in(cluster, kind, fault_id):
    fault = Nemesis(ClusterMachine(cluster), 60.0).prepare(kind, fault_id, Spec(kind, ("storage-a1",), {}))
    fault.inject()
    return fault


def test_a_node_that_restarts_is_rid_of_its_fault_and_that_is_said(cluster):
    slow = bring_in(cluster, "latency", "f0")
    bring_in(cluster, "crash", "f1").heal()
    assert slow.heal().state == "not-confirmed"


def test_nothing_stays_when_a_cluster_is_taken_down_under_faults(cluster):
    for number, kind in enumerate(("latency", "cpu-pressure", "slow-disk", "clock-drift", "pause")):
        bring_in(cluster, kind, f"f{number}")
    cluster.down()

    def left():
        return [line for lines in collect(OwnerMarks(cluster.id))[0].values() for line in lines if cluster.id in line]

    assert wait_until(lambda: not left(), 10), left()
