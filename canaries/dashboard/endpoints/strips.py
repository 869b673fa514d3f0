"""Keeps a strip of recent uptime for each endpoint, at a cost that thousands of endpoints allow."""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Iterable
from contextlib import suppress
from functools import lru_cache
from itertools import groupby
from pathlib import Path
from typing import Final, NamedTuple

from canaries.history.series import COARSE_S, select
from canaries.history.uptime import UptimeByPeriod
from reports.render.picture.shares import tone_of

CELLS: Final = 48
CELL_S: Final = 1800
YOUNG_CELL_S: Final = int(COARSE_S)
"""Until a monitor has filled a strip with these, a day's strip would be nearly empty."""
TONES: Final = ("none", "good", "warn", "bad")
"""A strip is a text with a digit for each cell: the index of its tone. Worse cells are also taller."""
EMPTY: Final = "0" * CELLS
HEIGHTS: Final = (1, 5, 8, 10)


class Strips(NamedTuple):
    """The strips of all endpoints by name, and the time that each covers."""

    cells: dict[str, str]
    length_s: float = CELLS * YOUNG_CELL_S


class StripReader:
    """Reads strips from a monitor's series; after the first time, only what is new."""

    def __init__(self, series: Path) -> None:
        self._series = series
        self._uptime = UptimeByPeriod(series, YOUNG_CELL_S, CELLS)

    def read(self, names: Collection[str], now: float) -> Strips:
        if self._uptime.period_s != CELL_S and self._has_data_before(now - CELLS * YOUNG_CELL_S):
            self._uptime = UptimeByPeriod(self._series, CELL_S, CELLS)
        with suppress(sqlite3.Error):  # they stay as they were
            self._uptime.catch_up(set(names), now)
        last = int(now // self._uptime.period_s)
        periods = range(last - CELLS + 1, last + 1)
        return Strips({name: self._strip(name, periods) for name in names}, CELLS * self._uptime.period_s)

    def _has_data_before(self, wall: float) -> bool:
        return bool(select(self._series, "SELECT 1 FROM coarse WHERE end < ? LIMIT 1", wall))

    def _strip(self, name: str, periods: range) -> str:
        return "".join(_digit(self._uptime.of(name, period).share) for period in periods)


def with_present(strip: str, share: float | None) -> str:
    """A strip whose last cell also has the latest probes, which are not stored yet."""
    return strip[:-1] + max(strip[-1], _digit(share))


def _digit(share: float | None) -> str:
    return str(TONES.index(tone_of(share)))


def worst_of(strips: Iterable[str]) -> str:
    """A strip with the worst cell of each time."""
    return "".join(map(max, zip(*set(strips), strict=True)))


@lru_cache(maxsize=4096)
def paths_of(strip: str) -> dict[str, str]:
    """A strip as an SVG path for each tone, in a box of :data:`CELLS` by 10."""
    paths: dict[str, str] = {}
    left = 0
    for digit, cells in groupby(strip):
        tone, height, width = TONES[int(digit)], HEIGHTS[int(digit)], len(list(cells))
        paths[tone] = paths.get(tone, "") + f"M{left} 10v-{height}h{width}V10z"
        left += width
    return paths
