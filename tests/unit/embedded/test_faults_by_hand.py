"""Faults that a person puts into an embedded cluster: what the command says, and what canaries beside it see."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from canaries.monitor.canary_run import CanaryRun
from chaos.cli import run
from cluster.monitoring.cluster_observer import ClusterObserver, cluster_target
from cluster.runtime.embedded import EmbeddedCluster
from reports.rundir import read_events
from tests.helpers.blackstart import wait_until


@pytest.fixture(autouse=True)
def _healed(cluster: EmbeddedCluster) -> Iterator[None]:
    yield
    cluster.ask("DELETE", "/faults")


def dark(cluster: EmbeddedCluster, node: str) -> None:
    cluster.ask("POST", "/faults", {"action": "power-off", "select": [f"node={node}"], "for": "2m"})


def test_beyond_the_budget_the_advice_is_a_flag(cluster: EmbeddedCluster, capsys: pytest.CaptureFixture[str]) -> None:
    cluster.ask("POST", "/faults", {"action": "power-off", "select": ["az=b"], "for": "2m"})
    asked = ["fault", "inject", "power-off", "--select", "az=c", "--cluster", cluster.id, "--force"]
    assert run(asked) == 2
    said = capsys.readouterr().err
    assert "more than an ad hoc fault may break" in said
    assert "use --unsafe." in said
    assert '"unsafe"' not in said
    assert run([*asked, "--unsafe"]) == 0


def test_an_unconfirmed_fault_exits_with_3_and_stays_active(cluster: EmbeddedCluster) -> None:
    assert run(["fault", "inject", "api-fault", "--with", "{what: throttled}", "--cluster", cluster.id, "--force"]) == 3
    assert [fault["state"] for fault in cluster.ask("GET", "/faults")] == ["not-confirmed"]


@pytest.mark.long
def test_canaries_see_faults_that_come_and_go(cluster: EmbeddedCluster, tmp_path: Path) -> None:
    """Each has a name of its own, whatever was in before."""
    canary_run = CanaryRun(cluster_target(cluster), tmp_path)
    eye = ClusterObserver(cluster, canary_run)
    eye.watch(None)  # type: ignore[arg-type]  # which only other observers need

    def told() -> list[tuple[str, str, list[str]]]:
        eye.look()
        events, problems = read_events(canary_run.run.events)
        assert problems == []
        return [(e["name"], e["state"], e["targets"]) for e in events if e["event"] == "fault"]

    dark(cluster, "gac-a")
    wait_until(lambda: len(told()) == 1, why=told)
    cluster.ask("DELETE", "/faults")
    wait_until(lambda: len(told()) == 2, why=told)
    dark(cluster, "gac-b")
    wait_until(lambda: len(told()) == 3, why=told)
    assert told() == [
        ("power-off 1", "injecting", ["gac-a"]),
        ("power-off 1", "healed", ["gac-a"]),
        ("power-off 2", "injecting", ["gac-b"]),
    ]
    eye.close()
    canary_run.close("completed")
