"""Planted bugs of canaries and alarms: each is caught by the check that its catalogue entry names, in its playbook."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from chaos.engine.stop import StopRequest
from chaos.engine.system import RunOptions
from cluster.gameday.planning.prepare import prepare
from cluster.gameday.plants import Plant, catalogue, find_plant
from cluster.gameday.simulated.day import SimulatedDay
from reports.rundir import Verdict

WATCHERS = ("canaries", "alarms")
PLANTS = [plant for plant in catalogue() if plant.caught_by in WATCHERS]
STRUCK = {"playbooks/plants/zone-dark.yaml": "zone.b", "playbooks/one-table-fails.yaml": "load-orders did not fire"}
"""By playbook, what the findings must name."""


def played(tmp_path: Path, plant: Plant, planted: bool) -> Verdict:
    options = RunOptions(
        "simulated", tmp_path, plant.name if planted else None, plant.path if planted else None, keep=False
    )
    return SimulatedDay(prepare(plant.playbook, seed=plant.seed), options, StopRequest(), lambda event: None).play()


def test_there_is_a_plant_for_each() -> None:
    assert {plant.caught_by for plant in PLANTS} == set(WATCHERS)


@pytest.mark.slow
@pytest.mark.parametrize("plant", PLANTS, ids=lambda plant: plant.name)
def test_the_named_check_catches_it_and_no_other_is_troubled(tmp_path: Path, plant: Plant) -> None:
    verdict = played(tmp_path, plant, planted=True)
    assert verdict.verdict == "failed"
    failed = {check.name: check for check in verdict.checks if check.result == "failed"}
    assert set(failed) == {plant.caught_by}
    assert re.search(STRUCK[plant.playbook], str(failed[plant.caught_by].findings))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "fired"),
    [("mute-alarms", {"cfa-availability", "cfa-zone-b"}), ("average-tables", {"cfa-source-load-orders"})],
)
def test_without_a_plant_both_are_content(tmp_path: Path, name: str, fired: set[str]) -> None:
    verdict = played(tmp_path, find_plant(name), planted=False)
    assert verdict.verdict == "passed", verdict.why
    assert {check.name: check.result for check in verdict.checks if check.name in WATCHERS} == dict.fromkeys(
        WATCHERS, "ok"
    )
    assert {alarm.name for alarm in verdict.alarms} == fired
