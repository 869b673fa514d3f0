"""Planted bugs, loaded as a node loads them."""

from __future__ import annotations

import re
from pathlib import Path
from types import ModuleType

from cluster.gameday.plants import DIRECTORY, load_plant

SEED_TABLE = Path(__file__).with_name("plant_seeds.md")


def plant(name: str) -> ModuleType:
    """The module of a planted bug, by its name in the catalogue."""
    return load_plant(name, DIRECTORY).module


def seeds_for(plant: str, most: int) -> list[int]:
    """Where to look for a planted bug: in the seed that the table names, then in all others below ``most``."""
    row = re.search(rf"^\| {plant} \| (\d+) \|", SEED_TABLE.read_text(), re.MULTILINE)
    assert row is not None, f"{SEED_TABLE.name} has no row for {plant}"
    named = int(row[1]) - 1
    return [named, *(seed for seed in range(most) if seed != named)]
