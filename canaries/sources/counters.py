"""Turns readings of cumulative counters into what each has gained since the reading before. Pure.

Prometheus' ``increase()`` will not do: it misses the first errors of a new series, extrapolates, and needs two scrapes
in its range. Where it is unclear how old requests are, they are left out rather than presented as new.
"""

from __future__ import annotations

import math
from collections.abc import Hashable, Mapping
from typing import Final, Generic, NamedTuple, TypeVar

GAP_MAX_S: Final = 300.0
"""What a counter gained while it was not read for longer is too old to count."""
REMEMBERED_S: Final = 3600.0
"""For so long a series that its target no longer has is not taken for a new one."""

Series = frozenset[tuple[str, str]]
"""The labels of one counter."""
Target = TypeVar("Target", bound=Hashable)


class Scrape(NamedTuple):
    """The counters of a target that is up, and the start of its process in Unix seconds, if that is known."""

    values: Mapping[Series, float]
    started: float | None = None


class _Sample(NamedTuple):
    value: float
    at: float


class _Known(NamedTuple):
    """The last scrape of a target, and the last sample of each series that it has or lately had."""

    scrape: Scrape
    at: float
    samples: dict[Series, _Sample]

    def has_restarted(self, scrape: Scrape) -> bool:
        """Whether all counters began anew. It takes two signs, since a mistake would count their whole life again.

        The start alone moves with clocks, and differs between the workers of a server. A counter alone falls when a
        target speaks for several processes.
        """
        if scrape.started is None or self.scrape.started is None or scrape.started <= self.scrape.started:
            return False
        return any(scrape.values.get(series, 0) < value for series, value in self.scrape.values.items())


class Differences(Generic[Target]):
    """Remembers the counters of targets from one reading to the next. The first reading is a baseline."""

    def __init__(self) -> None:
        self._known: dict[Target, _Known] = {}
        self._baseline_at = self._read_at = -math.inf

    def __len__(self) -> int:
        """The number of series that are remembered."""
        return sum(len(known.samples) for known in self._known.values())

    def gains(self, scrapes: Mapping[Target, Scrape], at: float) -> list[tuple[Series, float]]:
        """The counters that rose, and by how much. ``scrapes`` has the targets that are up ``at`` this Unix time."""
        # After the clock was set back, Prometheus gives earlier values, which would look like resets.
        if not 0 <= at - self._read_at <= GAP_MAX_S:
            self._known, self._baseline_at = {}, at
        self._read_at = at
        self._known = {target: known for target, known in self._known.items() if at - known.at <= GAP_MAX_S}
        gains = []
        for target, scrape in scrapes.items():
            before = self._samples_before(target, scrape, at)
            for series, value in scrape.values.items():
                if (gain := _gain(before.get(series), value, at)) > 0:
                    gains.append((series, gain))
            kept = {series: sample for series, sample in before.items() if at - sample.at <= REMEMBERED_S}
            self._known[target] = _Known(scrape, at, kept | _samples(scrape, at))
        return gains

    def _samples_before(self, target: Target, scrape: Scrape, at: float) -> dict[Series, _Sample]:
        """What a scrape is compared with. A series that is not among these counts from zero."""
        if (known := self._known.get(target)) is not None:
            return {} if known.has_restarted(scrape) else known.samples
        watched_since = max(self._baseline_at, at - GAP_MAX_S)
        has_just_started = scrape.started is not None and watched_since < min(scrape.started, at)
        return {} if has_just_started else _samples(scrape, at)


def _samples(scrape: Scrape, at: float) -> dict[Series, _Sample]:
    return {series: _Sample(value, at) for series, value in scrape.values.items()}


def _gain(before: _Sample | None, value: float, at: float) -> float:
    if before is None or value < before.value:
        return value
    if at - before.at > GAP_MAX_S:
        return 0
    return value - before.value
