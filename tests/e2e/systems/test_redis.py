"""The checkers find by themselves what Redis documents."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.e2e.systems.redis_project import DURABLE, start
from tests.helpers.platform.clients import keeps_the_contract
from tests.helpers.programs import needs, repeated

pytestmark = [pytest.mark.slow, pytest.mark.docker, pytest.mark.root, needs("redis-server"), needs("docker-compose")]


def results(verdict: dict[str, Any]) -> dict[str, str]:
    return {it["name"]: it["result"] for it in verdict["checks"] + verdict["expect"]}


@repeated(3)
def test_default_persistence_loses_acknowledged_writes(project: Any, turn: int) -> None:
    start(project)
    bystander = project.inspect("bystander")["State"]
    code, verdict = project.call("run", "power-cut.yaml")
    assert (code, results(verdict)["durability"]) == (1, "failed"), project.blackstart.said()
    assert project.inspect("bystander")["State"] == bystander


@pytest.mark.parametrize(("window", "code"), [("1s", 1), ("60s", 0)])
def test_that_loss_is_measured_against_the_promised_window(project: Any, window: str, code: int) -> None:
    start(project)
    with (project.folder / "targets.yaml").open("a") as targets:
        targets.write(f"durability: {window}\n")
    assert project.checks("power-cut.yaml", code)["durability"]["lost_s"] > 1


def test_a_loss_is_proved_although_the_load_would_soon_overwrite_every_key(project: Any) -> None:
    start(project)
    assert project.checks("power-cut.yaml", 1, KEYS="4")["durability"]["result"] == "failed"


@pytest.mark.parametrize("keys", ["4", "200"])
def test_a_sync_every_second_keeps_a_window_and_is_linearizable_otherwise(project: Any, keys: str) -> None:
    start(project, PERSISTENCE="--appendonly yes --appendfsync everysec")
    with (project.folder / "targets.yaml").open("a") as targets:
        targets.write("durability: 3s\n")  # Redis lets a slow sync take two seconds
    assert project.checks("power-cut.yaml", 0, KEYS=keys)["consistency"]["result"] == "ok"


@repeated(3)
def test_nothing_is_lost_where_every_write_is_synced(project: Any, turn: int) -> None:
    start(project, PERSISTENCE=DURABLE)
    code, verdict = project.call("run", "power-cut.yaml", "--set=PROFILE=list-append")
    assert code == 0, project.blackstart.said()
    assert {results(verdict)[name] for name in ("durability", "linearizability", "transactions")} == {"ok"}


@repeated(3)
def test_a_jump_of_the_clock_ends_a_lock_early(project: Any, turn: int) -> None:
    assert any(Path("/usr/lib").glob("*/faketime")), "apt-get install libfaketime"
    # The C library second: its malloc then replaces Redis's jemalloc, which deadlocks with libfaketime at the start.
    start(project, PRELOAD="/usr/lib/libfaketimeMT.so.1:libc.so.6")
    project.compose("exec", "-T", "redis", "redis-cli", "SET", "lock", "mine", "EX", "3600")
    code, verdict = project.call("run", "clock-jump.yaml")
    assert (code, [it["effect"] for it in verdict.get("faults", ())]) == (1, ["confirmed"]), project.blackstart.said()
    assert [name for name, it in results(verdict).items() if it == "failed"] == ["steady state: lock-is-held (after)"]


def test_the_client_keeps_the_contract(project):
    start(project)
    client = f"{project.folder}/redis_client.py:Redis"
    keeps_the_contract(client, project.address("redis"), lambda: project.compose("stop", "--timeout", "0"))


@pytest.mark.parametrize(("persistence", "code"), [({}, 1), ({"PERSISTENCE": DURABLE}, 0)], ids=["default", "synced"])
def test_a_sequence_goes_back_after_a_power_cut_unless_it_is_synced(project: Any, persistence: Any, code: int) -> None:
    start(project, **persistence)
    targets = project.folder / "targets.yaml"
    load = {"client": "redis", "workload": "sequence"}
    written = yaml.safe_load(targets.read_text())
    targets.write_text(yaml.safe_dump(written | {"load": written["load"] | load}))
    findings = project.checks("power-cut.yaml", code)["consistency"]["findings"]
    assert ("went-back" in [finding["anomaly"] for finding in findings]) == bool(code)
