"""The budget of the simulator names the right layers, and its hollow nodes do the work that it says."""

import time
from types import SimpleNamespace

import msgspec
import pytest

from benchmarks.simulator_budget import ROOT, Delivery, hollow_s, layer_of, sampled
from cluster.core.keys import partition_bounds
from cluster.sim.simulation import Simulation


@pytest.mark.parametrize(
    ("path", "layer"),
    [
        ("cluster/sim/truth.py", "invariants"),
        ("cluster/sim/loop.py", "simulator"),
        ("cluster/core/paxos/log.py", "replication"),
        ("cluster/core/keys.py", "requests"),
        ("loadgen/dynamodb/plan.py", "load and its records"),
    ],
)
def test_a_library_counts_for_the_layer_that_called_it(path: str, layer: str) -> None:
    def frame(file: str, caller: SimpleNamespace | None) -> SimpleNamespace:
        return SimpleNamespace(f_code=SimpleNamespace(co_filename=file), f_back=caller)

    ours = frame(ROOT + path, frame(ROOT + "cluster/node/rpc.py", None))
    assert layer_of(frame("/usr/lib/json.py", frame(ROOT + ".venv/lib/yaml.py", ours))) == layer


def test_samples_fall_where_the_time_goes() -> None:
    with sampled() as samples:
        end = time.process_time() + 0.2
        while time.process_time() < end:
            partition_bounds(1024)
    assert samples.most_common(1)[0][0] == "requests"


def test_hollow_nodes_get_every_message_and_as_many_callbacks(monkeypatch: pytest.MonkeyPatch) -> None:
    closed, close = [], Simulation.close
    monkeypatch.setattr(Simulation, "close", lambda sim: (closed.append(sim), close(sim)))
    deliveries = [Delivery(7 + n / 100, "ab"[n % 2], "c", msgspec.msgpack.encode([n])) for n in range(200)]
    assert hollow_s(deliveries, 700) > 0
    assert closed[0].network.counters.delivered == 200
    assert closed[0].loop.callbacks == pytest.approx(700, abs=20)


def test_hollow_nodes_are_timed_finer_than_the_tick_that_samples() -> None:
    one = [Delivery(7.0, "a", "b", msgspec.msgpack.encode([]))]
    with sampled():
        assert all(hollow_s(one, 2) > 0 for _ in range(20))
