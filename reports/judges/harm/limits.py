"""Says which lasting harm is a finding. Below a command's limits it is harm all the same, and no recovery."""

from __future__ import annotations

import math
from collections.abc import Sequence
from enum import Enum, auto
from typing import Final, NamedTuple

from reports.judges.harm.baseline import SUFFERERS_MIN, Baseline, Request, percentile_s
from reports.judges.harm.course import SAMPLE
from reports.judges.metrics import SLOW_S

LATEST_MAX_S: Final = 20.0
"""Only so many of the last seconds show how a route has ended."""


class Severity(Enum):
    """How badly a route is still harmed."""

    FAILING = auto()
    OVERLOADED = auto()
    MILD = auto()
    """It stays within the limits."""
    UNSEEN = auto()
    """It was not requested lately."""


class Limits(NamedTuple):
    """How much lasting harm a route may have without being a finding."""

    failing_share: float
    slowdown: float = math.inf
    """The multiple of its usual median time."""

    def slow_above_s(self, usual_s: float) -> float:
        """The median time beyond which a route is overloaded."""
        if math.isinf(self.slowdown):
            return math.inf
        return max(self.slowdown * usual_s, usual_s + SLOW_S)

    def severity(self, baseline: Baseline, latest: Sequence[Request]) -> Severity:
        """That of a harmed route, by its :func:`latest_requests`."""
        tally = baseline.tally(latest)
        if not tally.requests:
            return Severity.UNSEEN
        may_be_stray = tally.failed < min(SUFFERERS_MIN, tally.requests)
        if tally.failed > self.failing_share * tally.requests and not may_be_stray:
            return Severity.FAILING
        if percentile_s(latest, 0.5) > self.slow_above_s(baseline.median_s):
            return Severity.OVERLOADED
        return Severity.MILD


def latest_requests(requests: Sequence[Request], since_s: float, until_s: float) -> list[Request]:
    """The requests that show how a route has ended: the last of the later half of a period, and those still open."""
    begin_s = max((since_s + until_s) / 2, until_s - LATEST_MAX_S)
    sent = [request for request in requests if request.sent_s < until_s]
    latest = [request for request in sent if request.sent_s >= begin_s or request.ended_s >= until_s]
    return latest[-SAMPLE:]
