"""Decides from a job's reports and schedule whether it is well, has failed or has missed a run. Pure.

Times are Unix seconds.
"""

from __future__ import annotations

import math
from datetime import datetime
from typing import Final

import msgspec
from cronsim import CronSim

from canaries.rules.objective import zone_named
from reports.phrases import moment, span

SKEW_S: Final = 5.0
"""A report so shortly before a scheduled time is of that run: the job's clock is ahead."""


class Schedule(msgspec.Struct, frozen=True, kw_only=True):
    """When a job's runs are due: a period after its last report, or at the times of a cron expression."""

    period_s: float | None = None
    cron: str | None = None
    time_zone: str = "UTC"
    grace_s: float

    def next_after(self, anchor: float) -> float:
        if self.period_s is not None:
            return anchor + self.period_s
        after = datetime.fromtimestamp(anchor + SKEW_S, zone_named(self.time_zone))
        following = next(CronSim(str(self.cron), after), None)
        return math.inf if following is None else following.timestamp()

    def skipped_to(self, anchor: float, now: float) -> float:
        """An anchor after which the next run is the first one after ``now``."""
        if self.period_s is None:
            return now - SKEW_S
        return now - (now - anchor) % self.period_s


class JobState(msgspec.Struct, kw_only=True):
    """What is known of a job. It is stored."""

    schema: int = 1
    anchor: float
    """Its next run is the first one after this time."""
    seen: float
    """Until then, a report would have been heard."""
    started: float | None = None
    """When the run that is under way began."""
    has_reported: bool = False
    is_known: bool = False
    """Whether the outcome of its last run is."""
    problem: str = ""
    """Only a success ends it."""


class Deadlines:
    """Follows one job. ``state`` is from before a restart."""

    def __init__(self, schedule: Schedule, state: JobState | None, now: float) -> None:
        self.state = state or JobState(anchor=now, seen=now)
        self._schedule = schedule
        self._due = schedule.next_after(self.state.anchor)

    def start(self, now: float) -> None:
        # A job that hangs is started again and again, which must not move its deadline.
        if self.state.started is None:
            self.state.started = now

    def end(self, now: float, problem: str = "") -> None:
        state = self.state
        state.started, state.has_reported, state.is_known, state.problem = None, True, True, problem
        self._move_to(now)

    def resume(self, now: float) -> str:
        """Take note that no report could be heard for a while. Returns what has become unknown, in words."""
        state = self.state
        left, state.seen = state.seen, now
        if state.problem or not (left <= self._due <= now or self._deadline() <= now):
            return ""
        began = min(self._due, state.started or math.inf)
        state.started, state.is_known = None, False
        if self._due <= now:
            self._move_to(self._schedule.skipped_to(state.anchor, now))
        return f"whether its run of {moment(began)} succeeded is unknown, since the monitor was away"

    def look(self, now: float) -> None:
        state = self.state
        state.seen = now
        if now < self._deadline() or state.problem:
            return
        grace = span(self._schedule.grace_s)
        if state.started is not None:
            state.problem = f"it started at {moment(state.started)}, and has not ended in time (grace: {grace})"
        elif state.has_reported:
            state.problem = f"its run of {moment(self._due)} has not reported within {grace}"
        else:
            state.problem = f"it has never reported, and was due at {moment(self._due)}"
        state.started, state.is_known = None, True

    def _deadline(self) -> float:
        return min(self._due, self.state.started or math.inf) + self._schedule.grace_s

    def _move_to(self, anchor: float) -> None:
        self.state.anchor = anchor
        self._due = self._schedule.next_after(anchor)
