"""Three Docker engines, which ``ENGINE_A``, ``ENGINE_B`` and ``ENGINE_C`` name as a topology would."""

from __future__ import annotations

import os
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.helpers.programs import lacks
from tests.helpers.servers.engines import Machine, engines


@pytest.fixture
def machines(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[list[Machine]]:
    if os.geteuid() != 0 or not all(map(shutil.which, ("dockerd", "/usr/sbin/sshd"))):
        lacks("wants root, dockerd and sshd")
    with engines(tmp_path / "keys") as (by_place, env):
        for name, value in (*env.items(), *zip(("ENGINE_A", "ENGINE_B", "ENGINE_C"), by_place, strict=True)):
            monkeypatch.setenv(name, value)
        yield list(by_place.values())
