"""Three hosts with sshd, in namespaces of the test's own, with keys and a configuration that it makes."""

from __future__ import annotations

import json
import os
import socket
import subprocess
import sys
from pathlib import Path

import pytest

from cluster.runtime import choose
from cluster.topology import parse
from tests.helpers.programs import lacks

HERE = Path(__file__).parent
TOPOLOGY = "{name: hosts, zones: {a: {a1: {storage: 3}}}, disks: {storage: 64M, autoadmin: 64M}}"
FAKETIME = next(Path("/usr/lib").glob("*/faketime/libfaketime.so.1"), None)
START = [
    *("env", f"LD_PRELOAD={FAKETIME}", "FAKETIME_TIMESTAMP_FILE=/run/faketime", "FAKETIME_NO_CACHE=1"),
    *("FAKETIME_DONT_FAKE_MONOTONIC=1", sys.executable, "-IS", str(HERE / "service.py")),
]


class Lab:
    """The hosts ``a``, ``b`` and ``c``, and a way to look at them that is not SSH."""

    def __init__(self, cluster, keys: Path) -> None:
        self.keys = keys
        self.nodes = dict(zip("abc", cluster.nodes.values(), strict=True))
        key = (keys / "host.pub").read_text()
        (keys / "known").write_text("".join(f"[{node.address}]:2222 {key}" for node in self.nodes.values()))
        subprocess.run(["ssh-keygen", "-Hf", keys / "known"], check=True, capture_output=True)

    def targets(self, directory: Path, ssh: str = "", **role) -> Path:
        """A target file; ``ssh`` is the beginning of the SSH configuration, and so overrides the rest."""
        hosts = "".join(f"Host {name}\nHostName {node.address}\n" for name, node in self.nodes.items())
        key = "" if "IdentityFile" in ssh else f"IdentityFile {self.keys}/user"
        (directory / "ssh").write_text(
            f"{ssh}\n{hosts}Host *\nPort 2222\nUser root\n{key}\nIdentityAgent none\n"
            f"UserKnownHostsFile {self.keys}/known\nGlobalKnownHostsFile /dev/null\n"
        )
        store = {"pidfile": "/run/service.pid", "start": START, "data": "/run/data", "health": {"tcp": 7000}}
        written = {
            "ssh-config": "ssh",
            "spare": [8443, "203.0.113.0/24", "fd00::1"],
            "roles": {"store": store | role},
            "nodes": {name: {"ssh": name, "role": "store"} for name in self.nodes},
            "load": {"client": f"{HERE}/store_client.py:Store", "select": "node=a"},
        }
        (directory / "targets.yaml").write_text(json.dumps(written))
        return directory / "targets.yaml"

    def shell(self, name: str, script: str) -> str:
        argv = ["nsenter", "-t", str(self.nodes[name].pid()), "-n", "-m", "sh", "-c", script]
        return subprocess.run(argv, capture_output=True, text=True, check=False).stdout

    def ask(self, name: str, line: str) -> str | None:
        try:
            with socket.create_connection((self.nodes[name].address, 7000), 0.5) as connection:
                connection.sendall(f"{line}\n".encode())
                return connection.recv(4096).decode() or None
        except OSError:
            return None

    def condition(self, name: str) -> tuple[str, bool]:
        """What a fault could have left."""
        script = """nft list ruleset; ls -A /run/data /run/blackstart*; grep /run/data /proc/mounts
            grep -vx +0 /run/faketime; cd /proc/$(cat /run/service.pid) && cat cgroup && grep 'open files' limits"""
        return self.shell(name, script), self.ask(name, "works yes") is not None


@pytest.fixture(scope="module")
def lab(tmp_path_factory):
    if os.geteuid() != 0:
        lacks("needs root: network namespaces, loop devices and nftables")
    if not (FAKETIME and os.path.exists("/usr/sbin/sshd")):
        lacks("needs openssh-server and libfaketime")
    keys = tmp_path_factory.mktemp("keys")
    for name in ("host", "user", "stranger"):
        subprocess.run(["ssh-keygen", "-qt", "ed25519", "-N", "", "-f", keys / name], check=True)
    (keys / "start.json").write_text(json.dumps(START))
    cluster = choose("local").up(parse(TOPOLOGY), command=["python", str(HERE / "machine.py"), str(keys)])
    try:
        yield Lab(cluster, keys)
    finally:
        cluster.down()


@pytest.fixture(autouse=True)
def own_state(lab, tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
