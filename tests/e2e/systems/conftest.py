"""Debian's servers in Compose projects, on images made of this machine's own programs.

They are played by the platform alone, with ``cluster/`` taken away.
"""

from __future__ import annotations

import secrets
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from chaos.machines.agent import hostops
from chaos.machines.docker import engine
from tests.e2e.systems.images import image_of
from tests.helpers.blackstart import Blackstart, wait_until

PROGRAMS = ("etcd", "redis-server", "redis-cli", "date")


@pytest.fixture(scope="session")
def image() -> str:
    faketime = Path("/usr/lib").glob("*/faketime/libfaketime*.so.1")
    return image_of(PROGRAMS, {f"/usr/lib/{path.name}": path for path in faketime})


@dataclass
class Project:
    """A user's folder, and what they type there."""

    folder: Path
    blackstart: Blackstart

    def compose(self, *words: str) -> str:
        done = subprocess.run(["docker-compose", *words], cwd=self.folder, capture_output=True, text=True)
        assert done.returncode == 0, done.stderr
        return done.stdout.strip()

    def inspect(self, service: str) -> dict[str, Any]:
        labels = [f"com.docker.compose.project={self.folder.name}", f"com.docker.compose.service={service}"]
        with engine.connect() as api:
            return dict(api.inspect_container(api.containers(all=True, filters={"label": labels})[0]))

    def address(self, service: str) -> str:
        return next(iter(self.inspect(service)["NetworkSettings"]["Networks"].values()))["IPAddress"]

    def call(self, *words: str) -> tuple[int, dict[str, Any]]:
        return self.blackstart.call(*words, "--targets", "targets.yaml", "--json")

    def checks(self, playbook: str, code: int, **variables: str) -> dict[str, Any]:
        """The checks of a game day that must end with this exit code, by name."""
        ended, verdict = self.call("run", playbook, *(f"--set={name}={value}" for name, value in variables.items()))
        assert ended == code, (verdict.get("why"), self.blackstart.said())
        return {check["name"]: check for check in verdict["checks"]}

    def await_output(self, text: str, service: str) -> None:
        container = self.inspect(service)["Id"]
        with engine.connect() as api:
            wait_until(lambda: text.encode() in api.logs(container), 90, lambda: self.compose("logs"))

    def records(self) -> list[Path]:
        return list(self.blackstart.home.glob("state/blackstart/targets/*"))


@pytest.fixture
def project(image: str, without_database: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Project]:
    folder = tmp_path / f"targets-{secrets.token_hex(4)}"
    folder.mkdir()
    disks = hostops.make_disks([{"image": folder / f"{n}.img", "size": 512 << 20, "owner": [0, 0]} for n in range(3)])
    devices = {f"DISK{number}": device for number, device in enumerate(disks.values(), 1)}
    for name, value in {"IMAGE": image, "COMPOSE_PROJECT_NAME": folder.name, **devices}.items():
        monkeypatch.setenv(name, value)
    made = Project(folder, Blackstart(tmp_path, "docker", cwd=folder, installation=without_database))
    try:
        yield made
        for process in made.blackstart.started:
            process.kill()
            process.wait()
        if made.records():
            made.call("fault", "heal")
        made.compose("down", "--volumes", "--timeout", "0")
    finally:
        hostops.release_disks(str(folder))
