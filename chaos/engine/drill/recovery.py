"""Finds in the load's statistics when a drill's fault began to do harm, and when the load recovered. Pure.

Harm is what it is for the grades of alerts (:mod:`reports.alerts.usual`). Times are whole seconds of the boot clock.
"""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Sequence
from typing import NamedTuple

from chaos.engine.load_window import LoadWindow, answered
from chaos.engine.system import Line
from loadgen.stats import bucket_of
from reports.alerts.usual import REQUESTS_MIN, Usual, usual_failing_share

LOOK_BACK_S = 30
"""How far before a second to look for requests that are still unanswered."""


class Second(NamedTuple):
    """The load's requests that have ended in one second of a drill, or are overdue at that second's end."""

    at: int
    requests: int
    failed: int
    slow: int

    @property
    def has_sufferers(self) -> bool:
        return self.failed + self.slow > 0


def usual_in(lines: Sequence[Line]) -> Usual:
    failing_share = usual_failing_share([(answered(line), _failed(line)) for line in lines])
    return Usual((LoadWindow(lines).latency_ms(0.99) or 0.0) / 1000, failing_share)


def _failed(line: Line) -> int:
    """A condition that was not met is a right answer."""
    return int(line["failed"] - line["unmet"] + line["unknown"])


class RecoveryWatch:
    """Detects from the load's statistics when a drill's fault begins to do harm, and when it is mitigated.

    ``since_s`` is the time of the fault's injection.
    """

    def __init__(self, usual: Usual, since_s: float, well_for_s: float) -> None:
        self.harm_began: int | None = None
        self.well_since = math.floor(since_s)
        """The second after the latest one with harm."""
        self.is_mitigated = False
        self._usual = usual
        self._well_for = math.ceil(well_for_s)

    @property
    def needs_s(self) -> float:
        """How many of the latest seconds :meth:`take` needs."""
        return self._well_for + 2 * LOOK_BACK_S

    def take(self, lines: Sequence[Line]) -> None:
        calm: list[Second] = []
        for second in self._seconds(lines):
            calm = [earlier for earlier in calm if earlier.at > second.at - self._well_for] + [second]
            if harmful := self._harm_ending_with(calm):
                if self.harm_began is None:
                    self.harm_began = self._beginning_of(harmful, calm)
                self.well_since = second.at + 1
                calm = []
        self.is_mitigated = self.harm_began is not None and self._shows_recovery(calm)

    def _harm_ending_with(self, seconds: list[Second]) -> list[Second]:
        """The fewest of the latest seconds that amount to harm, if the very last one has a part in it."""
        last = seconds[-1]
        if not last.has_sufferers:
            return []
        if self.harm_began is not None and last.at == self.well_since and not self._is_usual(last):
            return [last]  # the tail of an outage, however thin
        requests = failed = slow = 0
        for count, second in enumerate(reversed(seconds), 1):
            requests += second.requests
            failed += second.failed
            slow += second.slow
            if self._usual.is_harm(requests, failed, slow):
                return seconds[-count:]
        return []

    def _beginning_of(self, harmful: Sequence[Second], seconds: Sequence[Second]) -> int:
        """With its thin head, if it has one."""
        first = next(second.at for second in harmful if second.has_sufferers)
        unusual = {second.at for second in seconds if not self._is_usual(second)}
        while first - 1 in unusual:
            first -= 1
        return first

    def _is_usual(self, second: Second) -> bool:
        return second.failed <= math.ceil(self._usual.failing_share * second.requests) and not second.slow

    def _shows_recovery(self, calm: Sequence[Second]) -> bool:
        """A load that has fallen silent is not well."""
        if not calm or calm[-1].at + 1 - self.well_since < self._well_for:
            return False
        later_half = calm[len(calm) // 2 :]
        return sum(second.requests for second in calm) >= REQUESTS_MIN and any(each.requests for each in later_half)

    def _seconds(self, lines: Sequence[Line]) -> list[Second]:
        by_second: defaultdict[int, list[Line]] = defaultdict(list)
        for line in lines:
            by_second[math.floor(line["boot"])].append(line)
        # The newest second may lack the lines of some zones.
        return [self._second(at, by_second) for at in sorted(by_second)[:-1] if at >= self.well_since]

    def _second(self, at: int, by_second: dict[int, list[Line]]) -> Second:
        def lines_of(begin: int, end: int) -> list[Line]:
            return [line for second in range(begin, end) for line in by_second.get(second, ())]

        slow_since = at + 1 - math.ceil(self._usual.slow_s)
        overdue = LoadWindow(lines_of(slow_since, at + 1), lines_of(slow_since - LOOK_BACK_S, slow_since)).overdue
        slow_bucket = bucket_of(round(self._usual.slow_s * 1e9))
        requests, failed, slow = overdue, 0, overdue
        for line in by_second[at]:
            bad = _failed(line)
            late = sum(count for bucket, count in line["latency"] if bucket > slow_bucket)
            requests += answered(line) + line["skipped"]
            failed += bad
            slow += max(0, late - bad) + line["skipped"]
        return Second(at, requests, failed, slow)
