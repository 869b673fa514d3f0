"""Shrinks a schedule that breaks a real system: fewer faults, fewer nodes, less time.

A play takes half a minute, so the evidence of the failed one decides what is tried first. A candidate may fail by luck:
the steps that only tidy up must fail twice, and every failure on the way stays a candidate for the saved playbook.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from blackstart.nodes import GroupView
from chaos.playbook import TargetSpec
from chaos.playbook.actions import lasts_until_new_leader
from chaos.search.schedules import Schedule, Strike, without_idle_time
from chaos.search.shrinker import Shrinker
from chaos.search.strengthening import LONGER_S, Limits
from chaos.search.trials import Failure, Trials
from reports.judges.violations import violation_times
from reports.rundir import FaultRecord

REPLAYS = 5
"""Of the whole schedule. One that fails every second time passes them all in 3 searches of 100."""
SINGLES_MAX = 3
SHORTEST_S = 2.0
TIME_SHARE = 0.5
"""The rest of the time is for finding out which candidate is reliable."""


class PlaybookShrinker(Shrinker[Schedule, Strike]):
    """Shrinks a failing schedule while it shows the same kind of violation."""

    confirmations = 2

    def __init__(self, first: Failure, trials: Trials, limits: Limits) -> None:
        self.failures = [as_played(first)]
        """In the order in which they were adopted."""
        self.smallest = self.failures[0]
        """Its schedule may have failed only when it was repeated within one play."""
        super().__init__(self.smallest.schedule)
        self._suspects = suspects(self.smallest, trials.violation.kind)
        self._trials = trials
        self._limits = limits
        self._substitutes = limits.substitutes(first.schedule)
        self._needs_repetition = False

    def can_afford(self, plays: int) -> bool:
        return self._trials.has_time(TIME_SHARE)

    def actions(self) -> Schedule:
        return self.best

    def with_actions(self, actions: list[Strike]) -> Schedule | None:
        return without_idle_time(actions) or None

    def simpler_actions(self, action: Strike) -> Iterator[Strike]:
        return _simplifications(action, self._limits.space.groups)

    def fails(self, case: Schedule) -> bool:
        return not self._trials.has_passed(case) and self._trials.attempt(case, "shrinking") is not None

    def adopt(self, case: Schedule) -> None:
        self.smallest = as_played(self._trials.latest_failure(case))
        self.best = self.smallest.schedule
        self.failures.append(self.smallest)
        self._trials.replayer.adopt(self.smallest)

    def recurs(self) -> bool | None:
        """Whether there is anything to shrink; None if the time is over before that is known."""
        if len(self.best) > 1 and self._try_alone(self._suspects[0]):
            return True
        for number in range(1, REPLAYS + 1):
            if not self._trials.has_time():
                return None
            if self._trials.attempt(self.best, "replaying"):
                return True
            if number <= min(2, len(self._suspects)) and self._try_repeated(self._suspects[:number]):
                return True
        return False

    def shrink(self) -> None:
        if self._needs_repetition:
            return  # a single play of a part of it would say nothing
        if len(self.best) > 1:
            self._try_the_likeliest()
        super().shrink()

    def _try_repeated(self, causes: Schedule) -> bool:
        """A fault that fails only if it meets the right moment gets many chances in one play."""
        alone = [_alone(causes[0])] if len(causes) == 1 else without_idle_time(causes)
        failure = self._trials.attempt(self._limits.repeated(alone, self.smallest.verdict), "repeating")
        if failure is None:
            return False
        self.smallest = self.smallest._replace(schedule=without_idle_time(alone))
        self._needs_repetition = True
        self.failures.append(failure)
        self._trials.replayer.adopt(failure)
        return True

    def _try_alone(self, strike: Strike) -> bool:
        if strike.for_s <= LONGER_S:
            strike = self._limits.longer(strike)
        return self.keep(self.with_actions([_alone(strike)]))

    def _try_the_likeliest(self) -> None:
        """The faults around the violation, alone and together, come before any other."""
        first, second, *_ = self._suspects
        if self._try_alone(first):
            return
        if len(self.best) > 2 and self.keep(self.with_actions([first, second])):
            self._suspects = [first, second]
        if any(map(self._try_alone, self._suspects[1:SINGLES_MAX])):
            return
        for strike in self._substitutes[:SINGLES_MAX]:
            if self.keep([strike]):
                return


def _alone(strike: Strike) -> Strike:
    if strike.action.when is not None and strike.action.when.event in ("election", "recovery"):
        return strike.but(when=None)  # only another fault brings that about
    return strike


def as_played(failure: Failure) -> Failure:
    """Without the faults that were left out, unless those are all: a playbook needs one."""
    injected = {fault.name for fault in failure.verdict.faults if fault.injected_s is not None}
    played = [strike for strike in failure.schedule if strike.action.name in injected]
    return failure._replace(schedule=played or failure.schedule[:1])


def suspects(failure: Failure, kind: str) -> list[Strike]:
    """The faults of a schedule, first those that were active when the violation began."""
    times = violation_times(failure.verdict, kind) or violation_times(failure.verdict)
    records = {fault.name: fault for fault in failure.verdict.faults}

    def innocence(strike: Strike) -> tuple[float, ...]:
        distance_s = _distance_s(records[strike.action.name], times[0]) if times else 0.0
        # Without times, as when a node stays down, the last fault is the likeliest.
        return distance_s, -strike.action.at

    return sorted(failure.schedule, key=innocence)


def _distance_s(fault: FaultRecord, time_s: float) -> float:
    begin_s = fault.injected_s or 0.0
    end_s = begin_s if fault.healed_s is None else fault.healed_s
    return max(begin_s - time_s, time_s - end_s, 0.0)


def _simplifications(strike: Strike, groups: Sequence[GroupView]) -> Iterator[Strike]:
    if strike.targets.mode == "all" and len(strike.targets.select) > 1:
        yield from (strike._replace(targets=targets) for targets in _fewer_nodes(strike.targets.select, groups))
    if strike.action.when is not None:
        yield strike.but(when=None)
    if strike.for_s >= 2 * SHORTEST_S and not lasts_until_new_leader(strike.action):
        yield strike.but(for_=round(strike.for_s / 2, 1))


def _fewer_nodes(selectors: Sequence[str], groups: Sequence[GroupView]) -> Iterator[TargetSpec]:
    """A single node by its role where there are leaders, since the next start may elect another."""
    nodes = [selector.removeprefix("node=") for selector in selectors]
    for group in groups:
        if not set(group.voters).isdisjoint(nodes):
            for who in ("leader", "follower")[: len(group.voters)]:
                yield TargetSpec(select=[f"role={group.group}"], mode=f"{who}-of({group.group})")
    if not any(set(group.voters).issuperset(nodes) for group in groups) or len(nodes) > 2:
        half = len(selectors) // 2
        yield TargetSpec(select=list(selectors[:half]))
        yield TargetSpec(select=list(selectors[half:]))
