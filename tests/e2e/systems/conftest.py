"""Debian's etcd and Redis in Compose projects, on images made of this machine's own programs."""

from __future__ import annotations

import os
import secrets
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from cluster.runtime import engine, hostops
from cluster.runtime.local_base import import_image, pack_programs
from tests.helpers.blackstart import Blackstart

PROGRAMS = ("etcd", "redis-server", "redis-cli", "date")


@pytest.fixture(scope="session")
def image() -> Iterator[str]:
    if os.geteuid() != 0 or engine.missing():
        pytest.skip("needs root and a Docker engine")
    files = {f"/usr/bin/{name}": Path(path) for name in PROGRAMS if (path := shutil.which(name))}
    files |= {f"/usr/lib/{path.name}": path for path in Path("/usr/lib").glob("*/faketime/libfaketime*.so.1")}
    name = f"targets-systems:{secrets.token_hex(4)}"
    with engine.connect() as api, tempfile.TemporaryFile() as tar:
        pack_programs(tar, files)
        import_image(api, tar, name)
        yield name
        api.remove_image(name)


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

    def records(self) -> list[Path]:
        return list(self.blackstart.home.glob("state/blackstart/targets/*"))


@pytest.fixture
def project(image: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Project]:
    folder = tmp_path / f"targets-{secrets.token_hex(4)}"
    folder.mkdir()
    disks = hostops.make_disks([{"image": folder / f"{n}.img", "size": 512 << 20, "owner": [0, 0]} for n in range(3)])
    devices = {f"DISK{number}": device for number, device in enumerate(disks.values(), 1)}
    for name, value in {"IMAGE": image, "COMPOSE_PROJECT_NAME": folder.name, **devices}.items():
        monkeypatch.setenv(name, value)
    made = Project(folder, Blackstart(tmp_path, "docker", cwd=folder))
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
