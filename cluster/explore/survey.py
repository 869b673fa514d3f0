"""How soon each planted bug is found: the table of ``tests/helpers/plant_seeds.md``."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final, NamedTuple

from cluster.explore.plants import ExploredPlant, catalogue
from cluster.explore.workers import explore

SEEDS: Final = 2000
"""The number of seeds to try for each seeded bug."""


class FoundPlant(NamedTuple):
    """A seeded bug, the first seed that finds it, and the violated property; None if no seed does."""

    plant: ExploredPlant
    seed: int | None
    prop: str | None

    def row(self) -> str:
        """Format a Markdown table row: the seeded bug, how many seeds it took to find, and the violated property."""
        seeds = self.seed + 1 if self.seed is not None else "not found"
        return f"| {self.plant.name} | {seeds} | {self.prop or ''} |"


def survey(seeds: int, jobs: int) -> Iterator[FoundPlant]:
    """For each seeded bug, explore up to ``seeds`` seeds and yield the first that finds it."""
    for plant in catalogue():
        first: dict[int, str] = {}
        for outcome in explore(range(seeds), plant.name, jobs, lambda: bool(first)):  # noqa: B023
            if outcome.finding is not None:
                first[outcome.seed] = outcome.finding.prop
        # Seeds are begun in their order, and those that were under way are waited for: the least is the first.
        seed = min(first, default=None)
        yield FoundPlant(plant, seed, first[seed] if seed is not None else None)
