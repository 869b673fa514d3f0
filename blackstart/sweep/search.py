"""Chooses which faults a sweep tries at which of one test's DynamoDB calls, and has each of them judged."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from typing import Final

from blackstart.errors import InputError
from blackstart.sweep.causes import place_of
from blackstart.sweep.faults import CHANGES, FAULTS, ITEMS, RETRIED
from blackstart.sweep.judge import Judge, Rerun
from blackstart.sweep.outcome import Gap, Outcome
from blackstart.sweep.runs import Call, Run, Trial
from blackstart.testing import BlackstartError

GROUPS: Final = {"default": RETRIED, "all": tuple(FAULTS)}
ONCE_ONLY: Final = ("CreateTable", "DeleteTable")
"""Their retry meets "already exists" or "not found", which few would mend in code that sets tables up."""

IsDue = Callable[[Trial], bool]


def now() -> float:
    """A clock that neither freezegun nor time-machine stops."""
    return time.clock_gettime(time.CLOCK_MONOTONIC)


class Sweep:
    """Tries faults at the DynamoDB calls of tests, by a sweep's settings. Its time limit counts from its creation."""

    def __init__(self, faults: str, limit_s: float, every_call: bool = False) -> None:
        names: list[str] = []
        for word in map(str.strip, faults.split(",")):
            names += GROUPS.get(word, (word,))
        if unknown := [name for name in names if name not in FAULTS]:
            raise InputError(
                f"a sweep has no fault {unknown[0]!r}", hint=f"Choose from {', '.join([*GROUPS, *FAULTS])}."
            )
        self._faults = dict.fromkeys(names)
        self._deadline = now() + limit_s
        self._every_call = every_call
        self._surveyed: set[tuple[str, ...]] = set()

    @property
    def is_over(self) -> bool:
        return now() > self._deadline

    def survey(self, first: Run, rerun: Rerun, progress: Callable[[str], None], outcome: Outcome) -> None:
        """Try one fault at each line that no earlier survey has met, so that a time limit leaves out no line for the
        sake of another's second fault. :meth:`search` tries the rest."""

        def is_new(trial: Trial) -> bool:
            return trial.call.site not in self._surveyed and not _is_test_data(trial.call)

        self._sweep(first, rerun, progress, outcome, is_new)

    def search(
        self, first: Run, rerun: Rerun, progress: Callable[[str], None], outcome: Outcome | None = None
    ) -> Outcome:
        """Sweep a test whose ``first`` run passed. ``rerun`` runs it from the same state, with a fault or without.
        Results are added to ``outcome`` as they come."""
        outcome = outcome or Outcome()
        earlier = set() if self._every_call else set(outcome.done)
        self._sweep(first, rerun, progress, outcome, lambda trial: trial.case not in earlier)
        return outcome

    def _sweep(
        self, first: Run, rerun: Rerun, progress: Callable[[str], None], outcome: Outcome, is_due: IsDue
    ) -> None:
        if not any(map(is_due, self._trials(first))):
            return
        if self.is_over:
            _cut_off(self._trials(first), outcome)
            return
        try:
            if usual := self._usual_runs(first, rerun, outcome):
                self._try_all(usual, rerun, progress, outcome, is_due)
        except BlackstartError as error:
            outcome.leave(Gap.DATABASE_ERROR, str(error))

    def _usual_runs(self, first: Run, rerun: Rerun, outcome: Outcome) -> list[Run]:
        """Two undisturbed runs that pass and make the same calls, or none if the test gives no such runs."""
        usual = [first, rerun(None)]
        if _sites(first) != _sites(usual[1]):  # the first run may have filled a cache
            usual = [usual[1], rerun(None)]
        for run in usual:
            if run.failure:
                outcome.leave_as_flaky(run)
                return []
        if _sites(usual[0]) != _sites(usual[1]):
            outcome.leave(Gap.VARYING_CALLS)
            return []
        wanted = {trial.call.site for trial in self._trials(first)}
        if not wanted <= _sites(usual[0]).keys():
            outcome.leave(Gap.FIRST_RUN_ONLY)
        return usual

    def _try_all(
        self, usual: list[Run], rerun: Rerun, progress: Callable[[str], None], outcome: Outcome, is_due: IsDue
    ) -> None:
        judge = Judge(usual, rerun, outcome)
        trials = list(self._trials(usual[0]))
        for number, trial in enumerate(trials, 1):
            if not is_due(trial):
                continue
            if trial.case in outcome.done and not self._every_call:
                outcome.same_line += 1
                continue
            if judge.obstacle is not None:
                outcome.leave(judge.obstacle)
                break
            if self.is_over:
                _cut_off(trials[number - 1 :], outcome)
                break
            progress(f"{number}/{len(trials)} {trial.fault} {trial.call.operation}")
            if judge.attempt(trial):
                self._surveyed.add(trial.call.site)
                outcome.disturbed.add(place_of(trial.call))
                if trial.call.origin.lines:
                    outcome.done.add(trial.case)
        judge.finish()

    def _trials(self, run: Run) -> Iterator[Trial]:
        counts: Counter[str] = Counter()
        for call in run.calls:
            counts[call.operation] += 1
            if not _is_eligible(call):
                continue
            for fault in self._faults:
                is_moot = fault == "cut-after" and call.operation in ONCE_ONLY and not self._every_call
                if call.operation in FAULTS[fault] and not is_moot:
                    yield Trial(fault, call, counts[call.operation])


def _cut_off(trials: Iterable[Trial], outcome: Outcome) -> None:
    outcome.leave(Gap.TIME_LIMIT)
    outcome.cut_off.update(place_of(trial.call) for trial in trials if not _is_test_data(trial.call))


def _is_test_data(call: Call) -> bool:
    """Whether a test merely stores items to work on. Such lines may far outnumber the application's."""
    if call.origin.by != "test":
        return False
    return call.operation in ("PutItem", "BatchWriteItem") and "Condition" not in call.request


def _is_eligible(call: Call) -> bool:
    if call.origin.by == "test":
        return call.operation in CHANGES and '"statement": "select' not in call.request.lower()
    # Of unknown origin, a call on tables is most likely the test's set-up.
    return call.origin.by == "application" or (not call.origin.by and call.operation in ITEMS)


def _sites(run: Run) -> Counter[tuple[str, ...]]:
    return Counter(call.site for call in run.calls if _is_eligible(call))
