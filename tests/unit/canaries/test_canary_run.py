"""The directory of canaries that are left running: what it tells of faults that come and go."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import msgspec
import pytest

from blackstart._shared.boot_id import host_boot_id
from canaries.monitor.canary_run import CanaryRun
from chaos.nemesis.journal import Journal, JournalEntry
from cluster.monitoring.cluster_observer import ClusterObserver, cluster_target
from reports.rundir import UNSEEN, read_events


@pytest.fixture
def cluster(tmp_path: Path) -> Any:
    state_dir = tmp_path / "state"
    state_dir.mkdir()
    topology = SimpleNamespace(name="small")
    return SimpleNamespace(
        id="c1", kind="local", region="r", state_dir=state_dir, nodes={}, topology=topology, endpoints={},
        access_key="AK", secret_key="SK", client=lambda: None,
    )  # fmt: skip


class Looking:
    """Canaries beside a cluster, and the eye on it."""

    def __init__(self, cluster: Any, out: Path) -> None:
        canary_run = CanaryRun(cluster_target(cluster), out)
        self.run = canary_run.run
        self.close = canary_run.close
        self.look = ClusterObserver(cluster, canary_run).look


def entry(entry_id: str, created: float, target: str) -> JournalEntry:
    return JournalEntry(
        id=entry_id, cluster="c1", runtime="local", kind="power-off", name="power-off 1", targets=(target,), undo={},
        lease_s=30.0, expires_boot_s=0.0, boot_id=host_boot_id(), created_wall_s=created,
    )  # fmt: skip


def faults(run: Looking) -> list[tuple[str, str, list[str]]]:
    events, problems = read_events(run.run.events)
    assert problems == []
    return [(e["name"], e["state"], e["targets"]) for e in events if e["event"] == "fault"]


def test_faults_by_hand_have_names_of_their_own(cluster: Any, tmp_path: Path) -> None:
    """Their names in the journal are all the same, and so are the ids of two that come one after the other."""
    journal = Journal(cluster.state_dir)
    run = Looking(cluster, tmp_path / "runs")
    journal.write(entry("h0", 1.0, "storage-a1"))
    run.look()
    journal.write(entry("h1", 2.0, "storage-b1"))
    run.look()
    journal.remove("h0")
    journal.write(entry("h0", 3.0, "storage-c1"))
    run.look()
    run.look()
    assert faults(run) == [
        ("power-off 1", "injecting", ["storage-a1"]),
        ("power-off 2", "injecting", ["storage-b1"]),
        ("power-off 1", "healed", ["storage-a1"]),
        ("power-off 3", "injecting", ["storage-c1"]),
    ]
    run.close("completed")


def older(line: dict[str, Any]) -> dict[str, Any]:
    """A line as it was before faults said which entry of the journal they are."""
    return {key: value for key, value in line.items() if key != "entry"}


@pytest.mark.parametrize("written", [dict, older], ids=["as written now", "as written before"])
def test_canaries_that_go_on_know_the_faults_that_are_in(
    cluster: Any, tmp_path: Path, written: Callable[[dict[str, Any]], dict[str, Any]]
) -> None:
    journal = Journal(cluster.state_dir)
    first = Looking(cluster, tmp_path / "runs")
    journal.write(entry("h0", 1.0, "storage-a1"))
    first.look()
    first.close("completed")
    lines = [written(msgspec.json.decode(line)) for line in first.run.events.read_bytes().splitlines()]
    first.run.events.write_bytes(b"".join(msgspec.json.encode(line) + b"\n" for line in lines))
    second = Looking(cluster, tmp_path / "runs")
    assert second.run.path == first.run.path
    second.look()
    journal.remove("h0")
    journal.write(entry("h0", 2.0, "storage-a1"))
    second.look()
    told = [(name, state) for name, state, _ in faults(second)]
    assert told == [("power-off 1", "injecting"), ("power-off 1", "healed"), ("power-off 2", "injecting")]
    second.close("completed")


def test_a_fault_that_was_healed_between_two_runs_is_said_to_be(cluster: Any, tmp_path: Path) -> None:
    journal = Journal(cluster.state_dir)
    first = Looking(cluster, tmp_path / "runs")
    journal.write(entry("h0", 1.0, "storage-a1"))
    first.look()
    first.close("completed")
    journal.remove("h0")
    second = Looking(cluster, tmp_path / "runs")
    second.look()
    second.close("completed")
    events, _ = read_events(second.run.events)
    assert [e["detail"] for e in events if e.get("state") == "healed"] == [UNSEEN]
