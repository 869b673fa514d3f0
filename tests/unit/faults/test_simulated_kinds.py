"""Faults of connections, descriptors and the processor, as simulated nodes meet them."""

from __future__ import annotations

import pytest

from blackstart.fault import Spec
from cluster.sim import connections
from cluster.sim.simulation import Simulation
from cluster.world import DiskFailed
from tests.helpers.platform.simulator import simulate


@pytest.fixture
def sim():
    async def main(world):
        world.on_message(lambda sender, _: world.event("heard"))

    with Simulation(1) as sim:
        for name in "abc":
            sim.add_node(name, main)
        yield sim


def bring_in(sim, kind, **options):
    fault = simulate(sim, kind, Spec(kind, ("a",), options, frozenset(("a", it) for it in ("b", "c", "client-a"))))
    assert fault.verify().state == "confirmed"
    return fault


def hears(sim, sender, within_s=0.002):
    before = sim.count("heard")
    sim.network.send(sender, "a", b"")
    sim.run_for(within_s)
    return sim.count("heard") > before


@pytest.mark.parametrize("kind", ["connection-refused", "fd-exhaustion"])
def test_open_connections_go_on_until_a_node_restarts_and_no_new_one_opens(sim, kind):
    assert hears(sim, "b")
    fault = bring_in(sim, kind)
    assert (hears(sim, "b"), hears(sim, "c"), connections.reach(sim, "client-a", "a")) == (True, False, "refused")
    sim.crash("b")
    sim.restart("b")
    assert not hears(sim, "b")
    fault.heal()
    assert (hears(sim, "b"), hears(sim, "c"), connections.reach(sim, "client-a", "a")) == (True, True, "connected")
    assert not sim.loop.watchers


def test_resets_end_open_connections_too_until_the_last_fault_is_healed(sim):
    assert hears(sim, "b")
    for fault in [bring_in(sim, "connection-reset") for _ in range(2)]:
        assert (hears(sim, "b"), connections.reach(sim, "client-a", "a")) == (False, "reset")
        assert connections.reach(sim, "client-b", "a") == "connected"
        fault.heal()
    assert (hears(sim, "b"), connections.reach(sim, "client-a", "a")) == (True, "connected")


def test_without_descriptors_open_files_work_and_no_new_one_is_made(sim):
    log = sim.nodes["a"].world.log
    file, fault = log.create("old"), bring_in(sim, "fd-exhaustion")
    file.append(b"x")
    with pytest.raises(DiskFailed, match="too many open files"):
        log.create("new")
    fault.heal()
    log.create("new")


def test_a_throttled_node_is_late_and_loses_nothing(sim):
    fault = bring_in(sim, "cpu-pressure", **{"left-percent": 20})
    assert sum(hears(sim, "b") for _ in range(100)) == pytest.approx(20, abs=2)
    fault.heal()
    assert all(hears(sim, "b") for _ in range(100))
    assert sim.count("heard") == 200


def test_throttling_does_not_wake_a_node_that_is_paused(sim):
    throttled, _ = bring_in(sim, "cpu-pressure"), bring_in(sim, "pause")
    assert not hears(sim, "b", 1)
    throttled.heal()
    assert not hears(sim, "b", 1)


@pytest.mark.parametrize("kind", ["connection-refused", "connection-reset", "fd-exhaustion", "cpu-pressure"])
def test_one_that_does_nothing_is_a_mismatch(sim, monkeypatch, kind):
    for mechanism in ("connections.refuse", "connections.reset", "loop.Life.pause"):
        monkeypatch.setattr(f"cluster.sim.{mechanism}", lambda *_: list)
    assert simulate(sim, kind, Spec(kind, ("a",), {})).verify().state == "mismatch"
