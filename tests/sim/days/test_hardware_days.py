"""Bad disks, clocks, processors and connections as actions: clients feel them, and an idle one is noticed."""

import json

import pytest

from chaos import cli
from cluster.sim.clock import SimClock
from cluster.sim.disk import SimDisk
from cluster.store.memory import MemoryDisk

DAY = """
title: Bad hardware
topology: lean
load: {rate: 20, keys: 20}
targets: {everybody: {select: all}, b: {select: az=b}}
method:
  - {name: slow, action: slow-disk, targets: everybody, for: 3s, with: {lag: 100ms}}
  - {name: late, action: clock-skew, targets: b, at: 4s, for: 3s, with: {by: 1h, direction: back}}
  - {name: failing, action: disk-error, targets: b, at: 8s, for: 3s, with: {fails: syncs}}
report: {before: 2s, after: 8s}
"""


def play(tmp_path, day=DAY):
    (tmp_path / "day.yaml").write_text(day)
    code = cli.run(["run", str(tmp_path / "day.yaml"), "--runtime", "simulated", "--seed", "1", "--out", str(tmp_path)])
    (run,) = tmp_path.glob("2*")
    return code, lambda pattern: [json.loads(it) for path in run.glob(pattern) for it in path.read_text().splitlines()]


def test_each_is_felt_and_ends(tmp_path):
    code, lines = play(tmp_path)
    assert code == 0
    probes = sorted((it for it in lines("canaries/*.jsonl") if it.get("op") == "put"), key=lambda it: it["boot"])
    assert any(it["outcome"] == "ok" and 100 <= it["ms"] < 500 for it in probes)
    assert {it["endpoint_az"] for it in probes if it.get("error") == "InvalidSignatureException"} == {"b"}
    assert any(it["event"] == "disk-trouble" for it in lines("nodes/*.jsonl"))
    assert all(it["outcome"] == "ok" and it["ms"] < 100 for it in probes[-9:])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fault", "ignored"),
    [
        ("slow", (SimDisk, "sync_duration", lambda disk: 0.001)),
        ("late", (SimClock, "jump_wall", lambda clock, seconds: None)),
        ("failing", (MemoryDisk, "fail_syncs", property(lambda disk: False, lambda disk, on: None))),
    ],
)
def test_one_that_its_victim_ignores_is_a_mismatch(tmp_path, monkeypatch, fault, ignored):
    monkeypatch.setattr(*ignored, raising=False)
    code, lines = play(tmp_path)
    assert code != 0
    assert [it["name"] for it in lines("events.jsonl") if it.get("state") == "mismatch"] == [fault]


SCARCE = """
title: A zone is short of everything
topology: lean
load: {rate: 20, keys: 20}
targets: {b: {select: az=b}}
method:
  - {name: throttled, action: cpu-pressure, targets: b, for: 3s}
  - {name: reset, action: connection-reset, targets: b, at: 4s, for: 2s}
  - {name: refused, action: connection-refused, targets: b, at: 5s, for: 3s}
  - {name: exhausted, action: fd-exhaustion, targets: b, at: 11s, for: 3s}
report: {before: 2s, after: 8s}
"""


@pytest.mark.slow
def test_a_zone_that_is_throttled_and_loses_its_connections_is_felt_and_recovers(tmp_path):
    code, lines = play(tmp_path, SCARCE)
    assert code == 0
    probes = sorted((it for it in lines("canaries/*.jsonl") if it.get("op")), key=lambda it: it["boot"])
    errors = " ".join(it["error"] or "" for it in probes if it["endpoint_az"] == "b")
    assert ("reset" in errors, "refuses" in errors) == (True, True), errors
    assert any(it["event"] == "disk-trouble" for it in lines("nodes/*.jsonl"))
    assert all(it["outcome"] == "ok" for it in probes[-30:])
