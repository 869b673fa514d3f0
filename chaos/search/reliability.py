"""Chooses the playbook that a search saves: of the small schedules that show a violation, the most reliable.

The next play always goes to the candidate that could still be the best, so an unreliable one costs a play or two.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from chaos.search.playbook_shrinker import suspects
from chaos.search.schedules import Schedule, without_idle_time
from chaos.search.strengthening import Limits
from chaos.search.trials import Failure, Trials

ENOUGH = 6
"""The failures after which the most promising candidate is chosen."""
PLAYS_MAX = 20
FALLBACKS_MAX = 2
RELIABLE = 0.5
"""Below this rate, schedules with more faults are considered too."""


def choose(smallest: Failure, failures: Sequence[Failure], trials: Trials, limits: Limits) -> Failure:
    """Adopt and return the most reliable candidate. ``failures`` are those of the shrinking, the latest last."""
    size = len(smallest.schedule)
    latest_first = [failure.schedule for failure in reversed(failures)]
    as_small = [schedule for schedule in latest_first if len(schedule) <= size]
    larger = [schedule for schedule in latest_first if len(schedule) > size]
    candidates = _unique([smallest.schedule, *_stronger(smallest, trials.violation.kind, limits), *as_small])
    best = _race(candidates, failures[-1], trials)
    if trials.tally(best.schedule).estimate <= RELIABLE:
        best = _race(_unique([*candidates, *larger[:FALLBACKS_MAX]]), best, trials)
    return best


def _stronger(smallest: Failure, kind: str, limits: Limits) -> Iterator[Schedule]:
    """The smaller ones first."""
    schedule, verdict = smallest.schedule, smallest.verdict
    wider = list(map(limits.wider, schedule))
    yield wider
    yield without_idle_time(list(map(limits.longer, schedule)))
    yield limits.repeated(suspects(smallest, kind)[:1], verdict)
    yield limits.repeated(schedule, verdict)
    yield limits.repeated(wider, verdict)


def _unique(schedules: Iterable[Schedule]) -> list[Schedule]:
    unique: list[Schedule] = []
    for schedule in schedules:
        if schedule not in unique:
            unique.append(schedule)
    return unique


def _race(candidates: Sequence[Schedule], best: Failure, trials: Trials) -> Failure:
    """Of equals, the first candidate is played and chosen."""
    for _ in range(PLAYS_MAX):
        promising = max(candidates, key=lambda schedule: trials.tally(schedule).hope)
        if trials.tally(promising).failed >= ENOUGH or not trials.has_time():
            break
        trials.attempt(promising, "comparing")
        proven = [schedule for schedule in candidates if trials.tally(schedule).failed]
        if proven:
            best = trials.latest_failure(max(proven, key=lambda schedule: trials.tally(schedule).estimate))
            trials.replayer.adopt(best)
    return best
