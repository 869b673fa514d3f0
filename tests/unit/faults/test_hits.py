"""What a network fault says of the application's own traffic. tests/integration/chaos/test_hits.py counts it."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from blackstart.fault import Spec
from chaos.faults.network.hits import Hits, judge_hits
from chaos.faults.network.latency import Latency
from chaos.faults.network.partition import Partition
from chaos.machines.agent.host import HostError
from chaos.machines.linux import Victim
from cluster.sim.simulation import Simulation
from tests.helpers.platform.simulator import simulate


@pytest.mark.parametrize(
    ("by_target", "state", "hits", "detail"),
    [
        ({"a": Hits(1204, 1204, 1.0)}, "confirmed", 1204, "it dropped 1,204 of the application's packets"),
        ({"a": Hits(9, 100, 0.1)}, "confirmed", 9, "9 of the application's packets, of 100 that crossed it"),
        ({"a": Hits(9, 9, 1.0), "b": Hits(0, 0, 1.0)}, "confirmed", 9, "packets, but none on b"),
        ({"a": Hits(0, 0, 1.0)}, "confirmed", 0, "it dropped none of the application's packets"),
        ({"a": Hits(0, 100, 0.1)}, "confirmed", 0, "none of the application's packets, of 100 that crossed it"),
        ({"a": Hits(0, 5000, 0.0)}, "confirmed", 0, "it dropped none of the application's packets"),
        ({"a": Hits(0, 200, 0.1)}, "not-confirmed", 0, "though 200 crossed it"),
        ({"a": Hits(9, 9, 1.0), "b": Hits(0, 1, 1.0)}, "not-confirmed", 0, "though 1 crossed it"),
        ({"a": Hits(None, 70, 0.1)}, "confirmed", None, "crossed it, but those that it dropped cannot be counted"),
        ({"a": Hits(None)}, "confirmed", None, "is not counted here"),
    ],
)
def test_a_fault_without_a_hit_is_confirmed_only_if_none_was_due(by_target, state, hits, detail):
    effect = judge_hits(by_target, "dropped")
    assert (effect.state, effect.hits) == (state, hits)
    assert effect.detail.endswith(detail)


@pytest.mark.parametrize(("hit", "state"), [(0, "not-confirmed"), (3, "confirmed")])
def test_a_fault_without_a_hit_is_not_confirmed_if_the_traffic_could_go_past_it(hit, state):
    assert judge_hits({"a": Hits(hit, bypass="192.0.2.9")}, "dropped").state == state


@pytest.mark.parametrize(("taken", "hit"), [(50, 40), (0, 0)])
def test_with_netem_a_packet_is_hit_only_if_its_queue_has_taken_any(taken, hit):
    answers = {"counters": {"own_hit": 40, "crossed": 40}, "taken_by_netem": taken}
    host = SimpleNamespace(call=lambda operation, **_: answers[operation])
    fault = Latency({})
    fault.mechanism = "netem"
    assert fault.count_hits(Victim(host=host, name="a", tag="t", process=(), network=None)) == Hits(hit, 40, 1.0)


def end_in_the_simulator(kind):
    with Simulation(1) as sim:
        for name in "ab":
            sim.add_node(name, lambda world: world.sleep(1e6))
        fault = simulate(sim, kind, Spec(kind, ("a",), {}, frozenset({("a", "b")})))
        assert fault.verify().state == "confirmed"
        return fault.heal()


@pytest.mark.parametrize("kind", ["latency", "partition"])
def test_the_simulator_says_that_it_does_not_count(kind):
    effect = end_in_the_simulator(kind)
    assert (effect.state, effect.hits) == ("confirmed", None)
    assert effect.detail.endswith("is not counted here")


def test_counters_that_cannot_be_read_are_no_count_of_zero(monkeypatch):
    monkeypatch.setattr(Partition, "count_hits", Mock(side_effect=HostError("counters", "no such table")))
    effect = end_in_the_simulator("partition")
    assert effect.hits is None
    assert effect.detail.endswith("could not be counted: counters: no such table")
