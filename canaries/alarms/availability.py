"""Computes the availability of probes per time window: DynamoDB's five minutes, scaled down for a game day. Pure.

A probe belongs to the window in which it was sent. A window with no probe has no availability, which is not zero.
"""

from __future__ import annotations

import math
import statistics
from collections.abc import Collection, Iterable
from dataclasses import dataclass, field, replace
from itertools import product
from typing import NamedTuple

from canaries.model.counts import REFUSALS, RESULTS, Result

ZonePair = tuple[str, str]
"""The canary's zone and the endpoint's zone."""
Cell = tuple[str, str, str]
"""A place and an operation."""


class Sample(NamedTuple):
    """One canary probe, as it is counted in a time window of availability.

    It says when the probe was sent (boot-clock seconds), by which zone's canary, through which zone's endpoint, whether
    it got a right answer, and how long it took.
    """

    at_s: float
    canary: str
    zone: str
    op: str
    good: bool
    ms: float | None = 0.0
    """None if nothing was sent, as for a job."""
    result: Result | None = None


@dataclass(slots=True)
class Count:
    """The number of probes sent, and of those answered correctly."""

    sent: int = 0
    good: int = 0

    @property
    def share(self) -> float | None:
        """The fraction of probes that were answered correctly; None if none were sent."""
        return self.good / self.sent if self.sent else None


@dataclass(slots=True)
class Timed(Count):
    """The probe counts of one operation, with the latencies of the correct answers."""

    times_ms: list[float] = field(default_factory=list)


@dataclass(slots=True)
class Window:
    """Probe counts from ``begin_s`` up to ``end_s``, by (canary, endpoint's zone) and by operation."""

    begin_s: float
    end_s: float
    counts: dict[ZonePair, Count] = field(default_factory=dict)
    cells: dict[Cell, Timed] = field(default_factory=dict)
    results: dict[tuple[str, str, Result], int] = field(default_factory=dict)
    """By endpoint's zone, operation and result; a window that was stored has none."""
    by_limit: dict[float, Window] = field(default_factory=dict)
    """For some limits in milliseconds: the same probes, of which only those that took no longer are good."""
    canaries: set[str] = field(default_factory=set)
    operations: set[str] = field(default_factory=set)
    """With these two, one zone's counts are found without a search through thousands."""
    failing: tuple[float, float] | None = None
    """The part of the window in which requests failed, if that is known."""

    def __post_init__(self) -> None:
        self.canaries.update(canary for canary, _ in self.counts)
        self.operations.update(op for _, _, op in self.cells)

    def add(self, sample: Sample) -> None:
        cell = (sample.canary, sample.zone, sample.op)
        self.put(cell, 1, sample.good)
        for limit_ms, window in self.by_limit.items():
            window.put(cell, 1, sample.good and (sample.ms or 0.0) <= limit_ms)
        if sample.good and sample.ms is not None and sample.result not in REFUSALS:
            self.cells[cell].times_ms.append(sample.ms)
        if sample.result is not None:
            key = (sample.zone, sample.op, sample.result)
            self.results[key] = self.results.get(key, 0) + 1

    def put(self, cell: Cell, sent: int, good: int) -> None:
        """Add already aggregated probe counts."""
        canary, zone, op = cell
        self.canaries.add(canary)
        self.operations.add(op)
        for count in (self.counts.setdefault((canary, zone), Count()), self.cells.setdefault(cell, Timed())):
            count.sent += sent
            count.good += good

    def only(self, zones: Collection[str], operations: Collection[str]) -> Window:
        """A copy of the window's counts, without latencies, filtered by zone and operation (empty means all)."""
        found = Window(self.begin_s, self.end_s)
        cells = product(self.canaries, set(zones), self.operations) if zones else self.cells
        for cell in cells:
            if cell in self.cells and (not operations or cell[2] in operations):
                found.put(cell, self.cells[cell].sent, self.cells[cell].good)
        return found

    def extend(self, later: Window, zones: Collection[str]) -> None:
        """Lengthen the window by the next one, with its probes to these zones."""
        self.end_s = later.end_s
        for cell in product(later.canaries, zones, later.operations):
            if count := later.cells.get(cell):
                self.put(cell, count.sent, count.good)
                self.cells[cell].times_ms += count.times_ms
        for key in product(zones, later.operations, RESULTS):
            if key in later.results:
                self.results[key] = self.results.get(key, 0) + later.results[key]
        for limit_ms, timed in later.by_limit.items():
            self.by_limit.setdefault(limit_ms, Window(self.begin_s, self.end_s)).extend(timed, zones)

    def within(self, limit_ms: float | None) -> Window:
        """The window in which only answers within a limit are good. It has no data if that limit was not measured."""
        if limit_ms is None:
            return self
        return self.by_limit.get(limit_ms) or Window(self.begin_s, self.end_s)

    def moved(self, by_s: float) -> Window:
        """A copy of the window with its start and end shifted by ``by_s`` seconds."""
        by_limit = {limit_ms: window.moved(by_s) for limit_ms, window in self.by_limit.items()}
        return replace(self, begin_s=self.begin_s + by_s, end_s=self.end_s + by_s, by_limit=by_limit)

    @property
    def sent(self) -> int:
        """The number of probes that all canaries sent in this window."""
        return sum(count.sent for count in self.counts.values())

    def overall(self) -> float | None:
        """The region's availability: every canary through every endpoint, but for the canary of a dark zone."""
        dark = self._dark_zones() if len(self.canaries) > 1 else ()
        return _share(count for (canary, _), count in self.counts.items() if canary not in dark)

    def _dark_zones(self) -> set[str]:
        """Those whose canary has reached nobody, and which those that have did not reach. No customer is left there."""
        heard = {canary for (canary, _), count in self.counts.items() if count.good}
        of_heard = [(zone, count) for (canary, zone), count in self.counts.items() if canary in heard and count.sent]
        return {zone for zone, _ in of_heard} - {zone for zone, count in of_heard if count.good} - heard

    def through(self, canary: str, zone: str) -> float | None:
        """The availability of one zone's endpoint as measured by one canary."""
        count = self.counts.get((canary, zone))
        return count.share if count else None

    def of_canary(self, canary: str) -> float | None:
        """The availability measured by one canary across all endpoints."""
        return _share(count for (who, _), count in self.counts.items() if who == canary)

    def of_zone(self, zone: str) -> float | None:
        """The availability of a zone's endpoint: the median over the canaries.

        The median, because a zone that is cut off must raise its own alarm and not those of the zones that its canary
        can no longer reach. Of two canaries the worse one counts.
        """
        seen = [share for canary in self.canaries if (share := self.through(canary, zone)) is not None]
        return statistics.median_low(seen) if seen else None

    def accepted(self, zone: str | None) -> float | None:
        """The share of the requests to a zone's endpoint that met neither a client error nor a throttle."""
        total = Count()
        for op, result in product(self.operations, RESULTS):
            count = self.results.get((zone or "", op, result), 0)
            total.sent += count
            total.good += 0 if result in REFUSALS else count
        return total.share


def _share(counts: Iterable[Count]) -> float | None:
    total = Count()
    for count in counts:
        total.sent += count.sent
        total.good += count.good
    return total.share


class Windows:
    """Groups probes into consecutive windows of ``length_s`` seconds from ``begin_s``, ignoring earlier probes.

    Each also counts the answers within each of ``limits_ms``.
    """

    def __init__(self, begin_s: float, length_s: float, limits_ms: Collection[float] = ()) -> None:
        if length_s <= 0:
            raise ValueError("a window lasts longer than 0 s")
        self.begin_s = begin_s
        self.length_s = length_s
        self.limits_ms = sorted(set(limits_ms))
        self.closed = 0
        self.late = 0
        """Probes that came after their window had been judged: counted, never hidden."""
        self._open: dict[int, Window] = {}

    def add(self, sample: Sample) -> bool:
        """Count a probe in its window; False if that is not open."""
        number = math.floor((sample.at_s - self.begin_s) / self.length_s)
        if number < 0:
            return False
        if number < self.closed:
            self.late += 1
            return False
        self._window(number).add(sample)
        return True

    def close(self, now_s: float, grace_s: float) -> list[Window]:
        """Remove and return the windows that ended at least ``grace_s`` ago, in order, including empty ones."""
        ended: list[Window] = []
        while self.begin_s + (self.closed + 1) * self.length_s + grace_s <= now_s:
            ended.append(self._window(self.closed))
            del self._open[self.closed]
            self.closed += 1
        return ended

    def unfinished(self, now_s: float) -> list[Window]:
        """The open windows that contain probes, truncated at ``now_s``."""
        return [replace(window, end_s=min(window.end_s, now_s)) for _, window in sorted(self._open.items())]

    def _window(self, number: int) -> Window:
        if number not in self._open:
            begin_s = self.begin_s + number * self.length_s
            by_limit = {limit_ms: Window(begin_s, begin_s + self.length_s) for limit_ms in self.limits_ms}
            self._open[number] = Window(begin_s, begin_s + self.length_s, by_limit=by_limit)
        return self._open[number]
