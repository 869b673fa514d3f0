"""An engine that takes a request and never answers, and one that has lost count."""

from __future__ import annotations

import socket
from collections.abc import Iterator
from pathlib import Path
from signal import SIGKILL, SIGSTOP

import docker.errors
import pytest
import requests.exceptions

from chaos.machines.agent.processes import Process
from chaos.machines.docker.docker_api import Engine
from chaos.machines.errors import RuntimeFailed
from cluster import topology
from cluster.runtime import state
from cluster.runtime.base import NetworkKept, NodeFailed
from cluster.runtime.docker import DockerCluster, DockerRuntime, container_of


@pytest.fixture
def mute(tmp_path: Path) -> Iterator[Engine]:
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(str(tmp_path / "sock"))
        listener.listen()
        client = Engine(base_url=f"unix://{tmp_path}/sock", version="1.41", timeout=0.2)
        yield client
        client.close()


def test_silence_is_told_with_the_request_that_met_it(mute: Engine) -> None:
    with pytest.raises(RuntimeFailed, match=r"did not answer within 0.2 s \(GET /v1.41/containers/json"):
        mute.containers()


def test_a_limit_of_the_callers_own_stays_his(mute: Engine) -> None:
    with pytest.raises(requests.exceptions.ReadTimeout):
        mute.wait("container", timeout=0.1)


class Miscounting:
    """An engine with nothing of the cluster's but a network, which it will not let go."""

    def __init__(self, attached: dict[str, str]) -> None:
        self.attached = attached

    def containers(self, **_: object) -> list[object]:
        return []

    def volumes(self, **_: object) -> dict[str, list[object]]:
        return {"Volumes": []}

    def networks(self, **_: object) -> list[dict[str, str]]:
        return [{"Id": "e2eb54d9"}]

    def remove_container(self, name: str, **_: object) -> None:
        raise docker.errors.NotFound("no such container")

    def remove_network(self, network: str) -> None:
        raise docker.errors.APIError("conflict", explanation=f"network {network} has active endpoints")

    def inspect_network(self, network: str) -> dict[str, object]:
        return {"Containers": self.attached}


@pytest.fixture
def hasty(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setattr("chaos.machines.docker.engine.STOPPED_TIMEOUT_S", 0.0)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))


@pytest.mark.usefixtures("hasty")
def test_an_engine_that_lost_count_of_endpoints_is_told_from_one_whose_network_is_in_use() -> None:
    with pytest.raises(NetworkKept, match=r"Restart the engine, then: blackstart cluster down bs1") as lost:
        DockerRuntime(Miscounting({})).remove("bs1")
    assert "e2eb54d9 cannot be removed: network e2eb54d9 has active endpoints" in str(lost.value)
    with pytest.raises(RuntimeFailed, match=r"has active endpoints$") as used:
        DockerRuntime(Miscounting({"c0ffee": "somebody's container"})).remove("bs1")
    assert not isinstance(used.value, NetworkKept)


class Emptied:
    """An engine that has none of a cluster's containers."""

    def inspect_container(self, name: str) -> dict[str, object]:
        raise docker.errors.NotFound(f"no such container: {name}")


def test_a_node_without_a_container_is_off_and_cannot_be_started(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """As an interrupted recovery leaves it behind."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    cluster = DockerCluster(state.create("docker", topology.load("small")), Emptied(), None)
    assert cluster.process("storage-a1") is None
    with pytest.raises(NodeFailed, match="storage-a1 cannot be started: its container is gone"):
        cluster.boot(["storage-a1"])


class Slow(Miscounting):
    """An engine, and its host, that lose count of whoever leaves the network before the last one's going is stored."""

    def __init__(self, record: state.ClusterState) -> None:
        super().__init__({})
        self.running = [container_of(record.id, name) for name in record.nodes]
        self.pids = dict(enumerate(self.running, 1))
        self.connected = set(self.running)
        self.unstored: set[str] = set()
        self.lost = 0
        self.signals: list[tuple[int, int]] = []

    def _leaves(self, container: str) -> None:
        if container in self.connected:
            self.connected.remove(container)
            self.lost += bool(self.unstored)
            self.unstored.add(container)

    def containers(self, **_: object) -> list[object]:
        return [{"Id": container, "State": "running", "Labels": {}} for container in self.running]

    def disconnect_container_from_network(self, container: str, network: str) -> None:
        self._leaves(container)
        self.unstored.discard(container)

    def remove_container(self, name: str, **_: object) -> None:
        self._leaves(name)

    def remove_network(self, network: str) -> None:
        if self.lost:
            super().remove_network(network)

    def inspect_container(self, container: str) -> dict[str, object]:
        self.unstored.discard(container)
        return {"State": {"Running": container in self.running}}

    def process(self, name: str) -> Process | None:
        [pid] = [pid for pid, container in self.pids.items() if container.endswith(name)]
        return Process(pid, 0) if self.pids[pid] in self.running else None

    def call(self, operation: str, *, processes: list[list[int]], signal: int) -> None:
        for pid, _ in processes:
            self.signals.append((signal, pid))
            if signal == SIGKILL:
                self.running.remove(self.pids[pid])
                self._leaves(self.pids[pid])


@pytest.mark.usefixtures("hasty")
def test_containers_leave_the_network_one_after_the_other_when_their_cluster_is_removed() -> None:
    record = state.create("docker", topology.load("small"))
    slow = Slow(record)
    DockerRuntime(slow).remove(record.id)
    assert (slow.connected, slow.lost) == (set(), 0)


@pytest.mark.usefixtures("hasty")
def test_killed_nodes_stand_still_together_and_end_one_after_the_other(monkeypatch: pytest.MonkeyPatch) -> None:
    record = state.create("docker", topology.load("small"))
    slow = Slow(record)
    cluster = DockerCluster(record, slow, slow)
    monkeypatch.setattr(cluster, "process", slow.process)
    names = list(record.nodes)
    cluster.kill(names[:3])
    assert slow.signals == [(number, pid) for number in (SIGSTOP, SIGKILL) for pid in (1, 2, 3)]
    assert not slow.lost
    cluster.signal(names[3:], SIGKILL)
    assert slow.lost, "as a fault does it"
