"""Whole game days, played by the command line as a user would. Half a minute each, so they are marked slow."""

from __future__ import annotations

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.helpers.blackstart import REAL_RUNTIMES, Blackstart
from tests.helpers.programs import lacks


def engine_answers() -> bool:
    try:
        import docker

        docker.from_env().ping()
    except Exception:
        return False
    return True


@pytest.fixture(params=[pytest.param(runtime, marks=need) for runtime, need in REAL_RUNTIMES.items()])
def blackstart(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Blackstart]:
    if request.param == "local" and os.geteuid() != 0:
        lacks("the local runtime wants root")
    if request.param == "docker" and not engine_answers():
        lacks("no Docker engine answers")
    made = Blackstart(tmp_path, request.param)
    yield made
    for process in made.started:
        if process.poll() is None:
            process.kill()
            process.wait()
    for cluster in made.clusters():
        made.call("cluster", "down", cluster)
