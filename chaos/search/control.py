"""The control of a violation's cause: fresh plays with and without the saved faults, in turn.

Their number is fixed beforehand, and none of them has taken part in choosing the faults. So they also measure, without
bias, how often the saved playbook fails.
"""

from __future__ import annotations

from chaos.search.player import has_injected
from chaos.search.rates import is_significant, repeats_for
from chaos.search.schedules import Schedule
from chaos.search.trials import TRIES, Failure, Trial, Trials
from reports.judges.expectations import FAILOVER


def play_control(schedule: Schedule, trials: Trials) -> None:
    """Play the pairs that are left of the violation's ``pairs``, and decide its cause."""
    violation = trials.violation
    while violation.pairs_played < violation.pairs:
        _play_pair(schedule, trials, f"[pair {violation.pairs_played + 1} of {violation.pairs}]")
        violation.pairs_played += 1
        violation.repeats = repeats_for(violation.with_faults)
        trials.replayer.checkpoint()
    if is_significant(violation.with_faults, violation.without_faults):
        violation.cause = "faults"


def _play_pair(schedule: Schedule, trials: Trials, progress: str) -> None:
    """Both plays count, or neither: a search may be interrupted between them."""
    violation = trials.violation
    struck = _with_faults(schedule, trials, progress)
    spared = _without_faults(schedule, _exposure_s(violation.kind, schedule, struck), trials, progress)
    if spared is not None:
        violation.failed_without, violation.played_without = violation.without_faults.plus(
            has_failed=trials.recurs_in(spared)
        )
    if struck is not None:
        violation.failed, violation.played = violation.with_faults.plus(has_failed=trials.recurs_in(struck))
        if trials.recurs_in(struck):
            trials.replayer.adopt(Failure(schedule, struck.verdict, struck.run))


def _exposure_s(kind: str, schedule: Schedule, struck: Trial | None) -> float:
    """For how long a play without faults must go on, to give the violation the same chance."""
    if kind == FAILOVER:
        return 0.0  # no leader has to be replaced, so the answer is known once the system serves
    if struck is not None:
        return struck.exposed_s
    return max(strike.action.at + strike.for_s for strike in schedule)


def _with_faults(schedule: Schedule, trials: Trials, progress: str) -> Trial | None:
    """A play that has injected a fault counts even if it is invalid. Only plays without the violation can be invalid,
    so leaving them out would raise the rate."""
    for _ in range(TRIES):
        trials.say(f"{progress} with its faults")
        trial = trials.replayer.play(schedule, is_shifted=trials.violation.pairs_played > 0)
        if trial is None:
            return None
        trials.report(trial)
        if has_injected(trial.verdict):
            return trial
    return None


def _without_faults(schedule: Schedule, exposed_s: float, trials: Trials, progress: str) -> Trial | None:
    for _ in range(TRIES):
        trials.say(f"{progress} without any fault")
        trial = trials.replayer.play_without_faults(schedule, exposed_s)
        if trial is None:
            return None
        trials.report(trial)
        if trials.is_conclusive(trial):
            return trial
    return None
