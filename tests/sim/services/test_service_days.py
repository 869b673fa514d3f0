"""The playbooks about services pass, and each of their plants is caught."""

from __future__ import annotations

from pathlib import Path

import pytest

from chaos.engine.stop import StopRequest
from chaos.engine.system import RunOptions
from cluster.gameday.checks.dependencies import NAME
from cluster.gameday.planning.prepare import prepare
from cluster.gameday.plants import DIRECTORY, Plant, catalogue
from cluster.gameday.simulated.day import SimulatedDay
from reports.rundir import Verdict

pytestmark = pytest.mark.slow
PLANTS = [plant for plant in catalogue() if plant.caught_by == NAME]


def play(out: Path, playbook: str, plant: str | None = None) -> Verdict:
    options = RunOptions("simulated", out, plant, DIRECTORY)
    return SimulatedDay(prepare(playbook), options, StopRequest(), lambda event: None).play()


@pytest.mark.parametrize("playbook", ["metadata-storm", "identity-and-keys-dark"])
def test_the_playbook_passes(tmp_path: Path, playbook: str) -> None:
    verdict = play(tmp_path, playbook)
    assert verdict.verdict == "passed", verdict.why
    assert [check.result for check in verdict.checks if check.name == NAME] == ["ok"]


@pytest.mark.parametrize("plant", PLANTS, ids=lambda plant: plant.name)
def test_the_plant_is_caught(tmp_path: Path, plant: Plant) -> None:
    verdict = play(tmp_path, plant.playbook, plant.name)
    assert verdict.verdict == "failed"
    failed = {check.name for check in verdict.checks if check.result == "failed" and check.findings}
    assert failed == ({NAME, "caches"} if plant.name == "cache-only-router" else {NAME})
