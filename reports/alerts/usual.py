"""Defines a load's baseline of latency and failures, and how far beyond it counts as harm to the load's users."""

from __future__ import annotations

from collections.abc import Collection
from typing import Final, NamedTuple

from reports.metrics import SLOW_S

SUFFERERS_MIN: Final = 3
"""Fewer requests that fail or are slow are no harm that anybody should be woken for."""
SLOW_SHARE: Final = 0.1
"""Requests that are only slow must be so many. A connection that is made anew delays a few."""
TIMES_USUAL: Final = 2.0
"""How much slower than the usual 99th percentile is slow, and how much more frequent than usual errors must be."""
REQUESTS_MIN: Final = 10
"""With fewer, the load cannot say that there was no harm."""
OUTAGE_SHARE: Final = 0.8
"""A second in which so many requests fail is an outage."""


def usual_failing_share(seconds: Collection[tuple[int, int]]) -> float:
    """The share of failures in a baseline, from the numbers of requests and of failures in each of its seconds.

    Outages are left out, unless there is nothing else. If they counted as usual, a short one before the fault would
    raise the bar so high that no later failures were harm.
    """
    ordinary = [
        (requests, failed) for requests, failed in seconds if failed < max(SUFFERERS_MIN, OUTAGE_SHARE * requests)
    ]
    if not any(requests for requests, _ in ordinary):
        ordinary = list(seconds)
    return sum(failed for _, failed in ordinary) / max(1, sum(requests for requests, _ in ordinary))


class Usual(NamedTuple):
    """The load's baseline before the first fault: its 99th percentile of latency, and its share of failures."""

    p99_s: float
    failing_share: float

    @property
    def slow_s(self) -> float:
        return max(SLOW_S, TIMES_USUAL * self.p99_s)

    def is_harm(self, requests: int, failed: int, slow: int) -> bool:
        tolerated_share = TIMES_USUAL * self.failing_share
        if failed >= SUFFERERS_MIN + tolerated_share * requests:
            return True
        return failed + slow >= SUFFERERS_MIN + (SLOW_SHARE + tolerated_share) * requests
