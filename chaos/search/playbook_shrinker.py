"""Shrinks a schedule that breaks a real system: fewer faults, fewer nodes, less time.

A play takes half a minute, so the evidence of the failed one decides what is tried first. A candidate may fail by luck:
the steps that only tidy up must fail twice, and the larger schedules are kept for the case that the smallest is rare.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from random import Random
from typing import NamedTuple, Protocol

from blackstart.nodes import GroupView
from chaos.planning.prepare import Prepared
from chaos.planning.random_faults import Drawer, Drawn, FaultSpace
from chaos.playbook import TargetSpec
from chaos.playbook.actions import lasts_until_new_leader
from chaos.search.schedules import Schedule, Strike, schedule_of, without_idle_time
from chaos.search.shrinker import Shrinker
from reports.rundir import FaultRecord, Verdict
from reports.violations import violation_times

REPLAYS = 2
SINGLES_MAX = 3
SHORTEST_S, LONGER_S, SUBSTITUTE_S = 2.0, 3.0, 6.0
FALLBACKS_MAX = 2


class Failure(NamedTuple):
    """A schedule of faults, with a play in which it has shown the violation that a search is shrinking."""

    schedule: Schedule
    verdict: Verdict
    run: str


class Trials(Protocol):
    """The interface through which the shrinker plays smaller schedules, to see whether one violation recurs."""

    def attempt(self, schedule: Schedule, *, is_replay: bool = False) -> Failure | None:
        """None unless the same kind of violation recurs. Only a replay is played again after it has passed."""

    def can_afford(self, plays: int) -> bool: ...

    def adopt(self, failure: Failure) -> None:
        """It is smaller than the last."""


class PlaybookShrinker(Shrinker[Schedule, Strike]):
    """Shrinks a failing schedule while it shows the same kind of violation.

    ``substitutes`` are tried if no fault of the schedule is enough.
    """

    confirmations = 2

    def __init__(
        self, first: Failure, kind: str, groups: Sequence[GroupView], trials: Trials, substitutes: Sequence[Strike] = ()
    ) -> None:
        self.failures = [_as_played(first)]
        """Ever smaller."""
        super().__init__(self.failures[0].schedule)
        self._suspects = suspects(self.failures[0], kind)
        self._groups = groups
        self._trials = trials
        self._substitutes = substitutes
        self._latest: Failure | None = None

    def can_afford(self, plays: int) -> bool:
        return self._trials.can_afford(plays)

    def actions(self) -> Schedule:
        return self.best

    def with_actions(self, actions: list[Strike]) -> Schedule | None:
        return without_idle_time(actions) or None

    def simpler_actions(self, action: Strike) -> Iterator[Strike]:
        return _simplifications(action, self._groups)

    def fails(self, case: Schedule) -> bool:
        self._latest = self._trials.attempt(case)
        return self._latest is not None

    def adopt(self, case: Schedule) -> None:
        assert self._latest is not None
        self.failures.append(_as_played(self._latest))
        self.best = self.failures[-1].schedule
        self._trials.adopt(self.failures[-1])

    def recurs(self) -> bool:
        """Whether there is anything to shrink. If the likeliest fault fails alone, that saves the replays."""
        if len(self.best) > 1 and self._try_alone(self._suspects[0]):
            return True
        return any(self._trials.attempt(self.best, is_replay=True) for _ in range(REPLAYS))

    def shrink(self) -> None:
        if len(self.best) > 1:
            self._try_the_likeliest()
        super().shrink()

    def candidates(self) -> Iterator[Failure]:
        """The smallest failure, and then what to take if that proves to be rare."""
        smallest = self.failures[-1]
        yield smallest
        yield smallest._replace(schedule=list(map(_longer, smallest.schedule)))
        larger = [failure for failure in reversed(self.failures) if len(failure.schedule) > len(smallest.schedule)]
        yield from larger[:FALLBACKS_MAX]

    def _try_alone(self, strike: Strike) -> bool:
        alone = strike if strike.for_s > LONGER_S else _longer(strike)
        if strike.action.when is not None and strike.action.when.event in ("election", "recovery"):
            alone = alone.but(when=None)  # only another fault brings that about
        return self.keep(self.with_actions([alone]))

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


def substitutes_in(prepared: Prepared, space: FaultSpace) -> list[Strike]:
    """One fault of each survivable kind that a schedule lacks, at its likeliest target. Several faults may have done by
    luck, and for a moment, what one of another kind does every time. The same holds for power cuts in turn, and one of
    as many nodes as may have it."""
    nodes, playbook = prepared.plan.nodes, prepared.playbook
    drawer = Drawer(nodes, nodes, playbook.safety.budget, space, Random(prepared.seed))
    used = {strike.action.action for strike in schedule_of(playbook)}
    strikes = []
    for kind in space.survives:
        if kind.action not in used and not kind.fault.permanent:
            aim = max(drawer.aims(kind), key=lambda aim: aim.weight)
        elif kind.action == "power-off" and len(nodes) > 1:
            aim = max(drawer.aims(kind), key=lambda aim: len(aim.example))
        else:
            continue
        strikes.append(Strike(Drawn(kind, aim, 0.0, SUBSTITUTE_S).as_action(1), aim.spec))
    return strikes


def _longer(strike: Strike) -> Strike:
    """A fault that barely outlasts a timeout fails only now and then."""
    return strike.but(for_=round(strike.for_s + LONGER_S, 1)) if strike.for_s else strike


def _as_played(failure: Failure) -> Failure:
    """Without the faults that were left out, unless those are all: then the system fails without any."""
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
