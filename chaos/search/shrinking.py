"""Shrinks a schedule that breaks a real system: fewer faults, fewer nodes, less time.

A play takes half a minute, so the evidence of the failed one decides what is tried first. A candidate may fail by luck:
the steps that only tidy up must fail twice, and the larger schedules are kept for the case that the smallest is rare.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from random import Random
from typing import NamedTuple

from blackstart.nodes import GroupView
from chaos.planning.prepare import Prepared
from chaos.planning.random_faults import Drawer, Drawn, FaultSpace
from chaos.playbook import TargetSpec
from chaos.search.schedules import Schedule, Strike, schedule_of, without_idle_time
from chaos.search.shrinker import Shrinker
from reports.rundir import FaultRecord, Verdict
from reports.violations import violation_times

PLAYS_MAX = 30
SINGLES_MAX = 3
SHORTEST_S, LONGER_S, SUBSTITUTE_S = 2.0, 3.0, 6.0
FALLBACKS_MAX = 2


class Failure(NamedTuple):
    """A schedule, and a play in which it has shown the violation."""

    schedule: Schedule
    verdict: Verdict
    run: str


class PlaybookShrinker(Shrinker[Schedule, Strike]):
    """``attempt`` plays a candidate, and returns None unless the same kind of violation recurs. ``on_smaller`` is told
    of each failure that is smaller than the last. ``substitutes`` are tried if no fault of the schedule is enough."""

    confirmations = 2

    def __init__(
        self,
        first: Failure,
        kind: str,
        groups: Sequence[GroupView],
        attempt: Callable[[Schedule], Failure | None],
        on_smaller: Callable[[Failure], None],
        substitutes: Sequence[Strike] = (),
    ) -> None:
        self.failures = [_as_played(first)]
        """Ever smaller."""
        super().__init__(self.failures[0].schedule, PLAYS_MAX)
        self._kind = kind
        self._groups = groups
        self._attempt = attempt
        self._on_smaller = on_smaller
        self._substitutes = substitutes
        self._latest: Failure | None = None

    def actions(self) -> Schedule:
        return self.best

    def with_actions(self, actions: list[Strike]) -> Schedule | None:
        return without_idle_time(actions) or None

    def simpler_actions(self, action: Strike) -> Iterator[Strike]:
        return _simplifications(action, self._groups)

    def fails(self, case: Schedule) -> bool:
        self._latest = self._attempt(case)
        return self._latest is not None

    def adopt(self, case: Schedule) -> None:
        assert self._latest is not None
        self.failures.append(_as_played(self._latest))
        self.best = self.failures[-1].schedule
        self._on_smaller(self.failures[-1])

    def shrink(self) -> None:
        if len(self.best) > 1:
            self._try_single_faults()
        super().shrink()

    def candidates(self) -> Iterator[Failure]:
        """The smallest failure, and then what to take if that proves to be rare."""
        smallest = self.failures[-1]
        yield smallest
        yield smallest._replace(schedule=list(map(_longer, smallest.schedule)))
        larger = [failure for failure in reversed(self.failures) if len(failure.schedule) > len(smallest.schedule)]
        yield from larger[:FALLBACKS_MAX]

    def _try_single_faults(self) -> None:
        for strike in suspects(self.failures[-1], self._kind)[:SINGLES_MAX]:
            alone = strike if strike.for_s > LONGER_S else _longer(strike)
            if strike.action.when is not None and strike.action.when.event in ("election", "recovery"):
                alone = alone.but(when=None)  # only another fault brings that about
            if self.keep(self.with_actions([alone])):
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
    if strike.for_s >= 2 * SHORTEST_S:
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
