"""Clusters whose record another installation keeps: what is left of them here says whom to ask."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace

import pytest

from chaos.machines import claims
from chaos.machines.docker.engine import LABEL
from cluster import runtime, topology
from cluster.commands import ownership
from cluster.runtime import local, state
from cluster.runtime.docker import DockerRuntime
from cluster.runtime.elsewhere import Trace

NODE = "import time; print(flush=True); time.sleep(60)"


@pytest.fixture
def record(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> state.ClusterState:
    """Of a cluster that was started with another XDG_STATE_HOME."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "theirs"))
    made = state.create("local", topology.load("small"), labels={claims.USER: "ada", claims.FOR: claims.BY_HAND})
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "mine"))
    return made


@pytest.fixture
def node(record: state.ClusterState, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[int]:
    """A process that was started as that cluster's nodes are, in what stands for its cgroup."""
    argv = [sys.executable, "-c", NODE, "--config", str(record.config_of("storage-a1"))]
    process = subprocess.Popen(argv, stdout=subprocess.PIPE)
    assert process.stdout is not None
    process.stdout.readline()  # until then its command line may be empty
    group = tmp_path / "cgroup" / "storage-a1"
    group.mkdir(parents=True)
    (group / "cgroup.procs").write_text(f"{process.pid}\n")
    monkeypatch.setattr(local, "cgroup_of", lambda cluster_id: group.parent)
    yield process.pid
    process.kill()
    process.communicate()


@pytest.mark.usefixtures("node")
def test_processes_lead_to_the_record(record: state.ClusterState, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(runtime, "list_clusters", lambda: {record.id: "local"})
    (found,) = ownership.all_standing()
    assert found.owner is None, "nobody's commands take it for their own"
    assert found.says().startswith("another installation's: cluster up (user ada, since ")
    assert found.says().endswith(f"; its record is in {record.directory}")
    assert found.objections(alone=False) == [found.says()]


def test_without_a_record_that_can_be_read_the_process_itself_is_told(record: state.ClusterState, node: int) -> None:
    (record.directory / state.RECORD).unlink()
    said = str(local.LocalRuntime().trace_of(record.id))
    assert said.startswith(f"user {claims.user_named(Path(f'/proc/{node}').stat().st_uid)} runs python")
    assert f"-c {NODE}" in said


def test_containers_have_the_labels_and_the_place_of_the_record() -> None:
    labels = {LABEL: "bs00000a", "blackstart.label.blackstart.user": "ada", "blackstart.label.blackstart.for": "load"}
    mounts = [{"Type": "volume"}, {"Source": "/home/ada/state/clusters/bs00000a/events"}]
    engine = SimpleNamespace(containers=lambda **_: [{"Labels": labels, "Mounts": mounts}])
    found = DockerRuntime(engine).trace_of("bs00000a")
    assert found.labels == {claims.USER: "ada", claims.FOR: "load"}
    assert found.directory == Path("/home/ada/state/clusters/bs00000a")


def test_nothing_found_is_nothing_said() -> None:
    assert str(Trace()) == ""
