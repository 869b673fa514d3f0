"""Clusters on one machine: their disks do not meet, and no command takes one for another."""

from __future__ import annotations

from pathlib import Path

import pytest

from chaos.cli import run
from chaos.machines import claims, state_dir
from cluster import runtime
from cluster.runtime import Cluster
from tests.helpers.programs import lacks
from tests.helpers.small_cluster import PROGRAMS, TINY, command, say, traces


@pytest.mark.slow
@pytest.mark.root
@pytest.mark.docker
def test_a_local_cluster_does_not_pin_the_disks_of_containers(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    for kind in runtime.ON_MACHINES:
        missing = runtime.runtime_of_kind(kind).missing()
        if missing is not None:
            lacks(f"{kind}: {missing}")
    containers = runtime.choose("docker").up(TINY, command=command("docker"), plant_path=PROGRAMS)
    try:
        # Its mount namespaces are copies of the host's, in which the containers' volumes are mounted right now.
        processes = runtime.choose("local").up(TINY, command=command("local"), plant_path=PROGRAMS)
        try:
            containers.kill(["storage-a1"])
            containers.boot(["storage-a1"])
            assert say(containers, "storage-a1", "sync on") == "done"
            assert say(processes, "storage-a1", "sync on") == "done"
        finally:
            processes.down()
    finally:
        containers.down()


@pytest.mark.root
def test_commands_without_an_id_leave_game_days_alone(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    missing = runtime.runtime_of_kind("local").missing()
    if missing is not None:
        lacks(missing)
    # Whatever else runs on this machine is not there for this test, should a guard be missing.
    monkeypatch.setattr(runtime, "list_clusters", lambda: dict.fromkeys(state_dir.known_ids(), "local"))
    made: list[Cluster] = []

    def up(labels: dict[str, str]) -> Cluster:
        made.append(runtime.choose("local").up(TINY, command=command("local"), plant_path=PROGRAMS, labels=labels))
        return made[-1]

    def running() -> dict[str, int | None]:
        return {f"{day.id} {name}": node.pid() for day in days for name, node in day.nodes.items()}

    def left_of(cluster: Cluster) -> list[str]:
        return [trace for trace in traces(cluster.id, tmp_path) if cluster.id in trace]

    try:
        days = [up({claims.RUN: "one"}), up({claims.RUN: "two"})]
        mine = up({claims.FOR: claims.BY_HAND, claims.PROCESS: "1/1"})
        before = running()
        assert None not in before.values()
        assert run(["fault", "heal"]) == 0
        assert run(["cluster", "down"]) == 0
        assert left_of(mine) == []
        assert run(["cluster", "down"]) == 2
        assert run(["cluster", "down", days[0].id]) == 2
        assert running() == before
        assert run(["cluster", "down", days[0].id, "--force"]) == 0
        assert left_of(days[0]) == []
        assert say(days[1], "storage-a1", "sync on") == "done"
    finally:
        for cluster in made:
            cluster.down()
