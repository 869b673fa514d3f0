"""Which engine is taken, and what is said of one that cannot carry nodes. Stand-ins answer as the real engines do."""

from __future__ import annotations

import hashlib
import json
import os
import socketserver
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from typing import Any

import pytest

from chaos.machines.docker import engine
from chaos.machines.docker.docker_api import Engine
from chaos.machines.errors import NEEDS_LINUX
from cluster import runtime, topology
from cluster.runtime import RuntimeUnusable, state

DOCKER = {
    "ApiVersion": "1.41",
    "ServerVersion": "20.10.24",
    "KernelVersion": os.uname().release,
    "OperatingSystem": "Debian GNU/Linux 12 (bookworm)",
    "DockerRootDir": "/var/lib/docker",
    "SecurityOptions": ["name=seccomp,profile=default"],
}
REMAPPED = DOCKER | {
    "DockerRootDir": "/var/lib/docker/300000.300000",
    "SecurityOptions": ["name=seccomp,profile=default", "name=userns"],
}
ROOTLESS = DOCKER | {
    "DockerRootDir": "/home/ada/.local/share/docker",
    "CgroupDriver": "none",
    "SecurityOptions": ["name=seccomp,profile=default", "name=rootless"],
}
SNAP = DOCKER | {"DockerRootDir": "/var/snap/docker/common/var-lib-docker"}
DESKTOP = DOCKER | {"OperatingSystem": "Docker Desktop", "KernelVersion": "6.10.14-linuxkit", "Name": "docker-desktop"}
PODMAN = DOCKER | {
    "ServerVersion": "4.3.1",
    "OperatingSystem": "debian",
    "DockerRootDir": "/var/lib/containers/storage",
    "BuildahVersion": "1.28.2",
    "Rootless": False,
}
PROXY = "http://proxy.invalid:3128"


class StandIn(socketserver.ThreadingUnixStreamServer):
    """An engine at a Unix socket that tells ``info`` of itself and keeps the containers that it was asked for."""

    daemon_threads = True

    def __init__(self, path: Path, info: dict[str, Any]) -> None:
        super().__init__(str(path), Answers)
        self.url = f"unix://{path}"
        self.info = info
        self.containers: list[dict[str, Any]] = []


class Answers(BaseHTTPRequestHandler):
    server: StandIn

    def address_string(self) -> str:
        return "a socket"

    def log_message(self, format: str, *args: object) -> None: ...

    def do_GET(self) -> None:
        self.answer(200, self.server.info)

    def do_POST(self) -> None:
        self.server.containers.append(json.loads(self.rfile.read(int(self.headers["content-length"]))))
        self.answer(201, {"Id": "c0ffee"})

    def answer(self, status: int, value: Any) -> None:
        body = json.dumps(value).encode()
        self.send_response(status)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


@pytest.fixture
def stand_in(tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[StandIn]:
    with StandIn(tmp_path / "engine.sock", getattr(request, "param", DOCKER)) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield server
        server.shutdown()


@pytest.fixture(autouse=True)
def settings(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Docker's settings of a user who has none."""
    for name in ("DOCKER_HOST", "DOCKER_CONTEXT"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("DOCKER_CONFIG", str(tmp_path / "docker"))
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    (tmp_path / "docker").mkdir()
    return tmp_path / "docker"


def context(settings: Path, name: str, url: str) -> None:
    """As ``docker context create`` writes it."""
    home = settings / "contexts" / "meta" / hashlib.sha256(name.encode()).hexdigest()
    home.mkdir(parents=True)
    endpoints = {"docker": {"Host": url, "SkipTLSVerify": False}}
    (home / "meta.json").write_text(json.dumps({"Name": name, "Metadata": {}, "Endpoints": endpoints}))


@pytest.mark.parametrize("stand_in", [DOCKER, REMAPPED], indirect=True, ids=["docker", "userns-remap"])
def test_engines_that_carry_nodes(stand_in: StandIn) -> None:
    assert engine.missing(stand_in.url) is None


@pytest.mark.parametrize(
    ("stand_in", "why"),
    [
        (ROOTLESS, "is rootless, and may not mount"),
        (PODMAN | {"Rootless": True}, "is rootless"),
        (PODMAN, r"is Podman 4\.3\.1"),
        (SNAP, "comes from snap"),
        (DESKTOP, "runs in a virtual machine"),
        (DOCKER | {"KernelVersion": "6.6.1-somewhere-else"}, "runs in a virtual machine"),
    ],
    indirect=["stand_in"],
    ids=["rootless", "rootless podman", "podman", "snap", "desktop", "another kernel"],
)
def test_engines_that_cannot_are_refused_with_the_reason_and_a_way_out(
    stand_in: StandIn, why: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("DOCKER_HOST", stand_in.url)
    with pytest.raises(RuntimeUnusable, match=rf"the current container engine {why}.*; docker context use default"):
        runtime.choose("docker")


def test_the_engine_is_the_one_that_dockers_tools_take(settings: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    assert engine.place().url == "unix:///var/run/docker.sock"
    context(settings, "mine", "unix:///run/mine.sock")
    context(settings, "other", "unix:///run/other.sock")
    (settings / "config.json").write_text('{"currentContext": "mine"}')
    assert engine.socket_path() == "/run/mine.sock"
    monkeypatch.setenv("DOCKER_CONTEXT", "other")
    assert engine.socket_path() == "/run/other.sock"
    monkeypatch.setenv("DOCKER_HOST", "unix:///run/host.sock")
    assert engine.socket_path() == "/run/host.sock"


def test_a_context_that_is_no_use_is_named(settings: Path) -> None:
    context(settings, "far", "ssh://ada@far.invalid")
    (settings / "config.json").write_text('{"currentContext": "far"}')
    assert "the Docker context 'far' names the engine ssh://ada@far.invalid" in str(engine.missing())
    (settings / "config.json").write_text('{"currentContext": "gone"}')
    assert "there is no Docker context 'gone'" in str(engine.missing())


def test_proxies_of_the_user_reach_neither_containers_nor_the_engines_client(
    stand_in: StandIn, settings: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (settings / "config.json").write_text(json.dumps({"proxies": {"default": {"httpProxy": PROXY, "noProxy": "x"}}}))
    for name in ("http_proxy", "ALL_PROXY"):
        monkeypatch.setenv(name, PROXY)
    Engine(base_url=stand_in.url, version="1.41").create_container("node:1", environment={"KEPT": "yes"})
    assert stand_in.containers[0]["Env"] == ["KEPT=yes"]


def test_a_cluster_is_sought_on_the_engine_that_has_it(stand_in: StandIn, monkeypatch: pytest.MonkeyPatch) -> None:
    """Another context may have become the current one since."""
    made = state.create("docker", topology.load("small"))
    state.replace(made, engine=stand_in.url).save()
    monkeypatch.setenv("DOCKER_HOST", "unix:///nowhere.sock")
    assert runtime.attach(made.id).id == made.id
    stand_in.info = ROOTLESS
    with pytest.raises(RuntimeUnusable, match=r"the engine that has the cluster cannot be used now: .*rootless"):
        runtime.remove(made.id)
    assert state.load(made.id) is not None


def test_elsewhere_than_on_linux_nodes_share_a_process(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("sys.platform", "darwin")
    assert [runtime.runtime_of_kind(kind).missing() for kind in runtime.ON_MACHINES] == [NEEDS_LINUX] * 2
    assert runtime.choose(None).kind == "embedded"
    assert runtime.why_embedded().count("need Linux") == 1
