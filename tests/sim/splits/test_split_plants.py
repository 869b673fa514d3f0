"""Each planted bug of splits is caught by the property named for it, in a scenario that is clean without it."""

from __future__ import annotations

import msgspec
import pytest

from cluster.explore.plants import catalogue, planted
from cluster.explore.play import play
from cluster.explore.scenario import Action, Scenario

pytestmark = pytest.mark.long


def splits(count: int, *, again: bool = False) -> list[Action]:
    options = {"again": again, "after_s": 0.1, "off": ""}
    return [Action("split", 1.5, 2.0, [], {"of": n, **options}) for n in range(count)]


PLAIN = Scenario(seed=1, splits=True, safety_s=3.0, rate=30, keys=4, ops={"update": 0.3, "get": 0.7}, method=splits(1))
# Storage nodes that never reached MemDS cannot send to indexes: all changes wait in the outbox.
NO_MAP = Action("partition", 0.0, 4.0, ["memds-a"], {"direction": "both", "from": "role=storage"})
SCENARIOS = {
    "drop-border": PLAIN,
    "early-child": PLAIN,
    "split-twice": msgspec.structs.replace(PLAIN, method=splits(1, again=True)),
    "split-loses-outbox": msgspec.structs.replace(
        PLAIN, indexed=True, keys=60, ops={"put": 0.5, "get": 0.5}, method=[NO_MAP, *splits(3)]
    ),
}


@pytest.mark.parametrize("name", SCENARIOS)
def test_it_is_caught(name: str) -> None:
    assert play(SCENARIOS[name]).finding is None
    finding = play(SCENARIOS[name], planted(name)).finding
    assert finding is not None
    assert finding.prop == next(plant.caught_by for plant in catalogue() if plant.name == name)
