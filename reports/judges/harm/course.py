"""Follows one route, or a whole load, from second to second: when its harm began, and whether it is over."""

from __future__ import annotations

import math
from collections import deque
from enum import Enum, auto
from typing import Final, NamedTuple

from reports.judges.harm.baseline import Baseline, RequestCounts

LOOK_BACK_S: Final = 30
"""Requests that suffer further apart do not add up to harm."""
LUCK: Final = 1e-4
"""Harm is over once so many requests were spared that luck would explain it with only this probability."""
SAMPLE: Final = 50
"""So many requests show how often harm strikes, and whether one or two that suffer are the first of more."""
SPARED_MAX: Final = 120
DOUBT_MAX_S: Final = 10
LUCK_MAX_S: Final = 20
"""On a route that is requested too seldom for these numbers, these times are enough."""


class State(Enum):
    """Whether a route, a service or a worker behaves as it does without a fault."""

    HEALTHY = auto()
    UNKNOWN = auto()
    """No harm was seen, but too little to say that there is none."""
    HARMED = auto()
    """Harm was seen, and has not been shown to be over."""


class Second(NamedTuple):
    """The requests of one second."""

    at: int
    tally: RequestCounts


class Course:
    """The harm to one route, or to a whole load, from the second ``since`` on.

    It is healthy after ``successes_min`` requests and ``calm_s`` seconds without harm, at least.
    """

    def __init__(self, baseline: Baseline, since: int, successes_min: int, calm_s: int = 0) -> None:
        self.harm_began: int | None = None
        self.calm_since = since
        """The second after the latest one with harm."""
        self._baseline = baseline
        self._successes_min = successes_min
        self._calm_s = calm_s
        self._seconds: deque[Second] = deque(maxlen=LOOK_BACK_S)
        """The latest ones that had requests."""
        self._calm = RequestCounts()
        """The requests since ``calm_since``."""
        self._spared_min = 0

    def add(self, second: Second) -> None:
        """Take the next second that had requests."""
        self._seconds.append(second)
        self._calm = self._calm.plus(second.tally)
        harmful = self._harm_ending_with(second)
        if not harmful:
            return
        if self.harm_began is None:
            self.harm_began = self._beginning_of(harmful)
        self.calm_since = second.at + 1
        self._calm = RequestCounts()
        self._spared_min = self._requests_beyond_luck(self.harm_began)

    def state_at(self, now: int) -> State:
        """The state at the beginning of the second ``now``."""
        if self._is_healthy(now - self.calm_since):
            return State.HEALTHY
        return State.UNKNOWN if self.harm_began is None else State.HARMED

    @property
    def last_requested(self) -> int | None:
        return self._seconds[-1].at if self._seconds else None

    def _is_healthy(self, calm_s: int) -> bool:
        calm = self._calm
        if calm_s < self._calm_s or calm.requests - calm.sufferers < self._successes_min:
            return False
        if calm.requests < self._spared_min and calm_s < LUCK_MAX_S:
            return False
        if self._baseline.explains(calm) or calm.requests >= SAMPLE:
            return True
        latest = self._seconds[-1].tally
        return calm_s >= DOUBT_MAX_S and latest.sufferers < latest.requests

    def _harm_ending_with(self, last: Second) -> list[Second]:
        """The fewest of the latest calm seconds that amount to harm; none if ``last`` has no part in it."""
        if not last.tally.sufferers:
            return []
        follows_harm = self.harm_began is not None and last.at == self.calm_since
        if follows_harm and not self._is_usual(last):
            return [last]  # the tail of an outage, however thin
        earliest = max(self.calm_since, last.at + 1 - LOOK_BACK_S)
        harmful: list[Second] = []
        tally = RequestCounts()
        for second in reversed(self._seconds):
            if second.at < earliest:
                break
            harmful.insert(0, second)
            tally = tally.plus(second.tally)
            if self._baseline.is_harm(tally):
                return harmful
        return []

    def _beginning_of(self, harmful: list[Second]) -> int:
        """The first second of some harm, which may have begun with too few requests to be harm by themselves."""
        first = next(second.at for second in harmful if second.tally.sufferers)
        unusual = {second.at for second in self._seconds if not self._is_usual(second)}
        while first - 1 in unusual:
            first -= 1
        if self._baseline.failing_share:
            return first  # an earlier failure may have been a stray one
        # A disk that fills up may refuse one write seconds before the next.
        earliest = harmful[-1].at + 1 - LOOK_BACK_S
        failing = [second.at for second in self._seconds if second.tally.failed and second.at >= earliest]
        return min([first, *failing])

    def _is_usual(self, second: Second) -> bool:
        usual_failures = math.ceil(self._baseline.failing_share * second.tally.requests)
        return second.tally.failed <= usual_failures and not second.tally.slow

    def _requests_beyond_luck(self, harm_began: int) -> int:
        """How many requests the harm must spare to be over. One that strikes every third spares ten now and then."""
        requests = sufferers = 0
        for second in reversed(self._seconds):
            if second.at < harm_began or requests >= SAMPLE:
                break
            requests += second.tally.requests
            sufferers += second.tally.sufferers
        if sufferers == requests:
            return 0
        spared_share = 1 - sufferers / requests
        return min(SPARED_MAX, math.ceil(math.log(LUCK, spared_share)))
