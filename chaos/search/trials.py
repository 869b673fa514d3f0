"""Plays schedules on a fresh system to see whether one violation recurs, and counts the results."""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple, Protocol

from blackstart._shared.phrases import span
from chaos.search.player import has_injected, violations_in
from chaos.search.rates import Recurrence
from chaos.search.result import Violation
from chaos.search.schedules import Schedule, in_words
from reports.rundir import Verdict

TRIES = 2
"""Of a play that proves nothing."""


class Failure(NamedTuple):
    """A schedule of faults, with a play in which it has shown the violation."""

    schedule: Schedule
    verdict: Verdict
    run: str


class Trial(NamedTuple):
    """One play on a fresh system."""

    verdict: Verdict
    run: str
    exposed_s: float
    """From the beginning of its method until the system had recovered."""
    took_s: float


class Replayer(Protocol):
    """The interface to a system that starts afresh for each play, and to the files of its search."""

    def play(self, schedule: Schedule, *, is_shifted: bool) -> Trial | None:
        """None if the schedule cannot be planned: a cut among the targets needs several, say."""

    def play_without_faults(self, schedule: Schedule, exposed_s: float) -> Trial | None:
        """The same load and checks, for as long as a play with the faults has taken."""

    def digest(self, schedule: Schedule) -> str: ...

    def adopt(self, failure: Failure) -> None:
        """Save a schedule as the best so far."""

    def checkpoint(self) -> None:
        """Store the violation as it is now."""


class Trials:
    """The plays with which a search looks into one violation. Shrinking may take ``limit_s`` of them."""

    def __init__(self, replayer: Replayer, violation: Violation, limit_s: float, say: Callable[[str], None]) -> None:
        self.replayer = replayer
        self.violation = violation
        self.say = say
        self._limit_s = limit_s
        self._tallies: dict[str, Recurrence] = {}
        self._failures: dict[str, Failure] = {}

    def has_time(self, share: float = 1.0) -> bool:
        return self.violation.shrinking_s < share * self._limit_s

    def tally(self, schedule: Schedule) -> Recurrence:
        return self._tallies.get(self.replayer.digest(schedule), Recurrence())

    def latest_failure(self, schedule: Schedule) -> Failure:
        return self._failures[self.replayer.digest(schedule)]

    def has_passed(self, schedule: Schedule) -> bool:
        """Also before the search was resumed."""
        return self.replayer.digest(schedule) in self.violation.in_vain

    def attempt(self, schedule: Schedule, step: str) -> Failure | None:
        """Play a candidate. None unless the violation recurs in a play that has injected a fault."""
        digest = self.replayer.digest(schedule)
        tally = self._tallies.get(digest, Recurrence())
        trial = self._conclusive(schedule, step, is_shifted=tally.played > 0)
        has_failed = trial is not None and self.recurs_in(trial)
        self._tallies[digest] = tally.plus(has_failed=has_failed)
        if trial is not None and has_failed:
            self._failures[digest] = Failure(schedule, trial.verdict, trial.run)
            return self._failures[digest]
        if trial is not None and digest not in self.violation.in_vain:
            self.violation.in_vain.append(digest)
        self.replayer.checkpoint()
        return None

    def _conclusive(self, schedule: Schedule, step: str, *, is_shifted: bool) -> Trial | None:
        violation = self.violation
        for _ in range(TRIES):
            progress = f"run {violation.shrinking_plays + 1}, {span(violation.shrinking_s)} of {span(self._limit_s)}"
            self.say(f"[{progress}] {step}: {in_words(schedule)}")
            trial = self.replayer.play(schedule, is_shifted=is_shifted)
            if trial is None:
                return None
            violation.shrinking_plays += 1
            violation.shrinking_s = round(violation.shrinking_s + trial.took_s, 1)
            self.report(trial)
            if has_injected(trial.verdict) and self.is_conclusive(trial):
                return trial
        return None

    def recurs_in(self, trial: Trial) -> bool:
        return self.violation.kind in violations_in(trial.verdict)

    def is_conclusive(self, trial: Trial) -> bool:
        """Whether a play has shown the violation, or has had every chance to."""
        verdict = trial.verdict
        return self.recurs_in(trial) or (verdict.ended == "completed" and verdict.verdict in ("passed", "failed"))

    def report(self, trial: Trial) -> None:
        """Say what a play has shown, and remember one that needed no fault for it."""
        if not self.recurs_in(trial):
            self.say(f"  not again: {trial.verdict.verdict}")
        elif has_injected(trial.verdict):
            self.say(f"  {self.violation.kind} fails again")
        else:
            self.say(f"  {self.violation.kind} fails without any fault")
            self.violation.happened_without_faults(trial.run)
