"""Seeded bugs reach the programs in containers. ``.ci/gamedays.py`` plays each one where it shows soonest."""

from __future__ import annotations

import json

import pytest

from cluster.gameday.plants import catalogue
from tests.helpers.blackstart import Blackstart

pytestmark = [pytest.mark.slow, pytest.mark.plant, pytest.mark.timeout(420)]


@pytest.mark.parametrize("blackstart", [pytest.param("docker", marks=pytest.mark.docker)], indirect=True)
@pytest.mark.parametrize("name", ["ack-before-quorum", "swallow-errors"], ids=["in a node", "in a canary"])
def test_plant_is_caught(blackstart: Blackstart, name: str) -> None:
    (plant,) = (plant for plant in catalogue() if plant.name == name)
    process = blackstart.run(plant.playbook, "--plant", plant.name, "--seed", str(plant.seed))
    out, _ = process.communicate(timeout=400)
    verdict = json.loads(out)
    assert (process.returncode, verdict["verdict"], verdict["plant"]) == (1, "failed", plant.name), verdict["why"]
    caught = next(check for check in verdict["checks"] if check["name"] == plant.caught_by)
    assert caught["result"] == "failed", verdict["checks"]
    assert caught["findings"], "the lost or wrong operation is named"
    assert caught["findings"][0]["what"]
