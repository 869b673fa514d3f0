"""The planted bugs that exploring must find: those of game days, and those of the protocol that only it can show.

The latter are in ``tests/plants/explored``: a catalogue, and a module for each beside it.
"""

from __future__ import annotations

import difflib
import json
from collections.abc import Collection
from typing import Final, NamedTuple

from blackstart.errors import InputError, PlatformError
from cluster.explore import features
from cluster.explore.generator import generate
from cluster.explore.play import PROPERTIES
from cluster.explore.scenario import Scenario
from cluster.gameday import plants
from cluster.gameday.plants import Planted, load_plant
from cluster.sim.properties import PROPERTIES as INVARIANTS

LOOKED_AT: Final = frozenset({*PROPERTIES, *INVARIANTS, "replicas_agree"})
"""The properties that exploration checks. Seeded bugs caught by other checks (canaries, served bit rot) need game
days."""

NEEDS: Final = {
    check: (feature,) for feature, check in (features.CHECKS | {"streams": "stream", "regions": "regions"}).items()
}
"""The features that a scenario needs to expose a game-day seeded bug, by the check that catches it."""


class ExploredPlant(NamedTuple):
    """A planted bug: what it breaks, which property or check shows it, and the features that scenarios need for it."""

    name: str
    breaks: str
    caught_by: str
    needs: tuple[str, ...] = ()


def catalogue() -> list[ExploredPlant]:
    """All seeded bugs, sorted. Raises :class:`PlatformError`."""
    path = plants.DIRECTORY / plants.EXPLORED / plants.CATALOGUE
    try:
        entries = json.loads(path.read_text())["plants"]
        found = [
            ExploredPlant(entry["name"], entry["breaks"], entry["caught_by"], tuple(entry.get("needs", ())))
            for entry in entries
        ]
    except (OSError, ValueError, KeyError, TypeError) as error:
        raise PlatformError(f"the catalogue of plants {path} cannot be read: {error!r}") from error
    known = [plant for plant in plants.catalogue() if plant.caught_by in LOOKED_AT]
    found += [ExploredPlant(p.name, p.breaks, p.caught_by, NEEDS.get(p.caught_by, ())) for p in known]
    return sorted(found)


def regressions() -> list[ExploredPlant]:
    """Real bugs that were fixed and put back as seeded bugs. Scenarios get no hint of what they need."""
    paths = sorted((plants.DIRECTORY / "regressions").glob("*.json"))
    entries = [entry for path in paths for entry in json.loads(path.read_text())["plants"]]
    return [ExploredPlant(entry["name"], entry["breaks"], "any property") for entry in entries]


def scenario_of(seed: int, plant: str | None, wanted: Collection[str] = ()) -> Scenario:
    """Generate a seed's scenario with the ``wanted`` features and those needed to expose the seeded bug ``plant``."""
    needs = next((known.needs for known in catalogue() if known.name == plant), ()) if plant is not None else ()
    return generate(seed, plant, {*wanted, *needs})


def planted(name: str) -> Planted:
    """Load a seeded bug. Raises :class:`InputError`, with suggestions, if it is unknown."""
    names = [plant.name for plant in (*catalogue(), *regressions())]
    if name not in names:
        near = difflib.get_close_matches(name, names, n=1)
        hint = f"Did you mean '{near[0]}'?" if near else f"There are {', '.join(names)}."
        raise InputError(f"there is no seeded bug '{name}'", hint=hint)
    return load_plant(name, plants.DIRECTORY)
