"""A search: random schedules until one breaks a promise, then the smallest playbook that repeats it."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable
from functools import partial
from pathlib import Path

from blackstart.errors import Deviation, InputError
from chaos.planning.prepare import ExternalTarget
from chaos.search.player import Play, Player
from chaos.search.record import Record, coverage_of
from chaos.search.result import Inconclusive, Violation
from chaos.search.schedules import Playbooks, Schedule, schedule_of
from chaos.search.shrinking import Failure, PlaybookShrinker, substitutes_in
from reports.phrases import counted, listed, span
from reports.rundir import RunDir, Verdict

INCONCLUSIVE_MAX = 3
"""So many in a row end the search: the next would hardly be better."""
SMALLEST = "smallest.yaml"


class Search:
    """Its files go into ``directory``, and the record is written there after every play."""

    def __init__(
        self, player: Player, playbooks: Playbooks, record: Record, directory: Path, say: Callable[[str], None]
    ) -> None:
        self._player = player
        self._playbooks = playbooks
        self._record = record
        self._directory = directory
        self._say = say

    def run(self, seconds: float, repeats: int) -> None:
        """Begin new schedules for so long. Raises :class:`Interrupted`, :class:`Deviation` or :class:`InputError`."""
        playbook = self._write("random.yaml", self._playbooks.random())
        self._player.prepare(playbook, self._record.seed)  # its errors speak of explore.survives, not of target sets
        if text := self._playbooks.every_fault():
            check = self._write("every-fault.yaml", text)
            self._player.prepare(check, 0)
            Path(check).unlink()
        if self._record.violation is None:
            self._find(playbook, seconds)
        violation = self._record.violation
        if violation is None or violation.is_finished or not self._player.environment.starts_afresh:
            return
        self._shrink(violation, repeats)
        violation.is_finished = True

    def _write(self, name: str, text: str) -> str:
        (self._directory / name).write_text(text, encoding="utf-8")
        return str(self._directory / name)

    def _find(self, playbook: str, seconds: float) -> None:
        record, began_s, earlier_s = self._record, time.monotonic(), self._record.seconds
        inconclusive = 0
        while record.violation is None and (took_s := time.monotonic() - began_s) < seconds:
            prepared = self._player.prepare(playbook, record.seed + record.drawn)
            faults = "; ".join(strike.in_words() for strike in schedule_of(prepared.playbook))
            self._say(f"[{span(took_s)} of {span(seconds)}] schedule {record.drawn + 1}: {faults}")
            play = self._player.play(prepared)
            record.drawn += 1
            record.seconds = round(earlier_s + time.monotonic() - began_s, 1)
            inconclusive = 0 if self._take(play) else inconclusive + 1
            record.write(self._directory)
            self._player.refuse_to_follow(play)
            if inconclusive == INCONCLUSIVE_MAX:
                raise Deviation(f"{INCONCLUSIVE_MAX} plays in a row proved nothing")

    def _take(self, play: Play) -> bool:
        """Record a play of a random schedule. False if it proves nothing."""
        verdict = play.verdict
        if not (play.has_passed or play.violations):
            why = verdict.why[min(1, len(verdict.why) - 1)]
            self._record.inconclusive.append(Inconclusive(run=str(play.run.path), why=why))
            self._say(f"  {verdict.verdict}: {why}")
            return False
        coverage = coverage_of(play)
        self._record.coverage.add(coverage)
        if play.has_passed:
            self._say(f"  passed: {counted(verdict.load.operations, 'operation')}")
            for kind, counts in coverage.missed.items():
                self._say(f"  left out: {kind} of {listed(list(counts))}")
            play.discard()
            return True
        self._say(f"  FAILED: {verdict.why[0]}")
        schedule, kind = schedule_of(play.prepared.playbook), play.violations[0]
        self._record.violation = violation = Violation(
            kind=kind,
            seed=play.prepared.seed,
            why=_why(verdict, kind),
            first_why=_why(verdict, kind),
            first_run=str(play.run.path),
            first_faults=len(schedule),
            playbook=str(self._directory / SMALLEST),
            run=str(play.run.path),
        )
        self._save(violation, Failure(schedule, verdict, violation.run))
        return True

    def _save(self, violation: Violation, failure: Failure) -> None:
        violation.faults = [strike.in_words() for strike in failure.schedule]
        violation.run, violation.why = failure.run, _why(failure.verdict, violation.kind)
        self._write(SMALLEST, self._text(violation, failure.schedule))
        self._record.write(self._directory)

    def _text(self, violation: Violation, schedule: Schedule) -> str:
        title = f"{violation.kind} fails after {counted(len(schedule), 'fault')}"
        return self._playbooks.of(schedule, title, seed=violation.seed)

    def _shrink(self, violation: Violation, repeats: int) -> None:
        # From the files, so that a search that was interrupted here goes on in the same way.
        prepared = self._player.prepare(violation.playbook, None)
        assert isinstance(prepared.subject, ExternalTarget)
        verdict = RunDir.open(violation.run).read_verdict()
        if verdict is None:
            raise InputError(f"{violation.run} has lost its verdict", hint="Begin another search.")
        first = Failure(schedule_of(prepared.playbook), verdict, violation.run)

        attempted: list[Schedule] = []

        def attempt(candidate: Schedule) -> Failure | None:
            faults = "; ".join(strike.in_words() for strike in candidate)
            self._say("  once more, to rule out luck" if candidate in attempted else f"shrinking: {faults}")
            attempted.append(candidate)
            path = self._write("candidate.yaml", self._text(violation, candidate))
            try:
                planned = self._player.prepare(path, None)
            except InputError as error:  # a cut among the targets needs several, say
                self._say(f"  refused: {error.message}")
                return None
            finally:
                Path(path).unlink()
            play = self._player.play(planned)
            return Failure(candidate, play.verdict, str(play.run.path)) if self._recurs(violation, play) else None

        save = partial(self._save, violation)
        space = prepared.subject.fault_space
        shrinker = PlaybookShrinker(first, violation.kind, space.groups, attempt, save, substitutes_in(prepared, space))
        shrinker.shrink()
        if repeats:
            self._settle_on_one(violation, shrinker.candidates(), repeats)

    def _recurs(self, violation: Violation, play: Play) -> bool:
        recurs = violation.kind in play.violations
        self._say(f"  {violation.kind} fails again" if recurs else f"  not again: {play.verdict.verdict}")
        if play.has_passed:
            play.discard()
        return recurs

    def _settle_on_one(self, violation: Violation, candidates: Iterable[Failure], repeats: int) -> None:
        """Save the first candidate that fails at least every second time, or else the one that fails most often."""
        rates = []
        for failure in candidates:
            self._save(violation, failure)
            self._measure(violation, repeats)
            if 2 * violation.failed >= violation.played:
                return
            rates.append((violation.failed, violation.played, failure))
        violation.failed, violation.played, failure = max(rates, key=lambda rate: rate[0] / rate[1])
        self._save(violation, failure)

    def _measure(self, violation: Violation, repeats: int) -> None:
        def begins(number: int) -> None:
            self._say(f"repeating {violation.playbook}: play {number} of {repeats}")

        violation.played = violation.failed = 0
        for play in self._player.repeat(violation.playbook, None, repeats, begins):
            if self._recurs(violation, play):
                violation.failed += 1
                violation.run, violation.why = str(play.run.path), _why(play.verdict, violation.kind)
            violation.played += 1
            self._record.write(self._directory)
            if 2 * (violation.played - violation.failed) > repeats:
                return


def _why(verdict: Verdict, kind: str) -> str:
    return next(claim.text for claim in verdict.claims if claim.id == kind) or f"{kind} does not hold"
