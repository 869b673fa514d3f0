"""What a search does with a violation: tries it on a fresh copy, shrinks it, and measures how often it recurs."""

from __future__ import annotations

import hashlib
import time
from collections.abc import Callable, Iterable
from pathlib import Path

import msgspec

from blackstart.errors import Deviation, InputError
from chaos.planning.prepare import ExternalTarget
from chaos.playbook import load
from chaos.search.playbook_shrinker import Failure, PlaybookShrinker, substitutes_in
from chaos.search.player import Play, Player
from chaos.search.record import Record
from chaos.search.result import Violation
from chaos.search.schedules import Playbooks, Schedule, in_words, schedule_of
from reports.phrases import capitalised, counted, span
from reports.rundir import RunDir, Verdict

SMALLEST = "smallest.yaml"
PLAYS_MAX, SHRINKING_S = 30, 600.0
TRIES = 2
"""Of a candidate whose play proves nothing."""


class Investigation:
    """Replays, shrinks and repeats the violation of a search's record.

    All that it learns goes into the record, so that it can go on after an interruption.
    """

    def __init__(
        self, player: Player, playbooks: Playbooks, record: Record, directory: Path, say: Callable[[str], None]
    ) -> None:
        self._player = player
        self._playbooks = playbooks
        self._record = record
        self._directory = directory
        self._say = say

    @property
    def _violation(self) -> Violation:
        assert self._record.violation is not None
        return self._record.violation

    def begin(self, play: Play) -> None:
        """Make what a play has shown the record's violation."""
        if self._record.violation is not None:
            self._set_aside()
        self._record.violation = _violation_in(play, self._directory / SMALLEST)
        self._violation.age = max(0, self._player.age - 1)
        self._save(Failure(schedule_of(play.prepared.playbook), play.verdict, str(play.run.path)))

    def saved(self) -> Failure:
        """The smallest failure so far. Raises :class:`InputError`."""
        violation = self._violation
        verdict = RunDir.open(violation.run).read_verdict()
        if verdict is None:
            raise InputError(f"{violation.run} has lost its verdict", hint="Begin another search.")
        return Failure(schedule_of(load(violation.playbook)[0]), verdict, violation.run)

    def shrink(self, repeats: int) -> None:
        violation, first = self._violation, self.saved()
        prepared = self._player.prepare(violation.playbook, None)
        assert isinstance(prepared.subject, ExternalTarget)
        space = prepared.subject.fault_space
        shrinker = PlaybookShrinker(first, violation.kind, space.groups, self, substitutes_in(prepared, space))
        recurs = violation.recurs or shrinker.recurs()
        if not recurs and _digest(self._text(shrinker.best, violation)) not in violation.in_vain:
            raise Deviation("no replay of the violation proved anything, so it is not known whether it recurs")
        violation.recurs = recurs
        if violation.recurs:
            shrinker.shrink()
            if repeats:
                self._settle_on_one(shrinker.candidates(), repeats)
        else:
            self._say(f"not shrunk: {violation.why_it_stays()}")
            self._save(first)
        violation.is_finished = True
        self._record.write(self._directory)

    # For the shrinker.

    def can_afford(self, plays: int) -> bool:
        return self._violation.shrinking_plays + plays <= PLAYS_MAX and self._violation.shrinking_s < SHRINKING_S

    def attempt(self, schedule: Schedule, *, is_replay: bool = False) -> Failure | None:
        violation, text = self._violation, self._text(schedule, self._violation)
        digest = _digest(text)
        if digest in violation.in_vain and not is_replay:
            return None
        for _ in range(TRIES):
            progress = f"play {violation.shrinking_plays + 1}, {span(violation.shrinking_s)} of {span(SHRINKING_S)}"
            self._say(f"[{progress}] {'replaying' if is_replay else 'shrinking'}: {in_words(schedule)}")
            play = self._play(text)
            if play is None:
                return None
            if self._recurs(play):
                return Failure(schedule, play.verdict, str(play.run.path))
            if play.has_passed or play.violations:
                violation.in_vain.append(digest)
                self._record.write(self._directory)
                return None
        return None

    def adopt(self, failure: Failure) -> None:
        if not _kinds(failure.schedule) <= _kinds(self.saved().schedule):
            self._set_aside()
        self._violation.recurs = True
        self._save(failure)

    def _play(self, text: str) -> Play | None:
        """None if the candidate cannot be planned: a cut among the targets needs several, say."""
        began_s, path = time.monotonic(), self._directory / "candidate.yaml"
        path.write_text(text, encoding="utf-8")
        try:
            planned = self._player.prepare(str(path), None)
        except InputError as error:
            self._say(f"  refused: {error.message}")
            return None
        finally:
            path.unlink()
        play = self._player.play(planned)
        self._violation.shrinking_plays += 1
        self._violation.shrinking_s = round(self._violation.shrinking_s + time.monotonic() - began_s, 1)
        return play

    def _recurs(self, play: Play) -> bool:
        kind = self._violation.kind
        recurs = kind in play.violations
        self._say(f"  {kind} fails again" if recurs else f"  not again: {play.verdict.verdict}")
        if play.has_passed:
            play.discard()
        elif play.violations and not recurs:
            self._keep_other(play)
        return recurs

    # The files.

    def _text(self, schedule: Schedule, violation: Violation) -> str:
        title = f"{violation.kind} fails after {counted(len(schedule), 'fault')}"
        note = {"description": f"{capitalised(why)}."} if (why := violation.why_it_stays()) else {}
        return self._playbooks.of(schedule, title, seed=violation.seed, **note)

    def _save(self, failure: Failure) -> None:
        violation = self._violation
        violation.faults = [strike.in_words() for strike in failure.schedule]
        violation.run, violation.why = failure.run, _why(failure.verdict, violation.kind)
        (self._directory / SMALLEST).write_text(self._text(failure.schedule, violation), encoding="utf-8")
        self._record.write(self._directory)

    def _set_aside(self) -> None:
        """Keep the violation as it is, before one takes its place that may be another bug."""
        path = self._path_of_next_other()
        path.write_bytes((self._directory / SMALLEST).read_bytes())
        self._record.others.append(msgspec.structs.replace(self._violation, playbook=str(path), in_vain=[]))

    def _keep_other(self, play: Play) -> None:
        """Keep a candidate that breaks another claim, unless one has broken that claim before."""
        other = _violation_in(play, self._path_of_next_other())
        if other.kind in {known.kind for known in self._record.others}:
            return
        Path(other.playbook).write_text(self._text(schedule_of(play.prepared.playbook), other), encoding="utf-8")
        self._record.others.append(other)

    def _path_of_next_other(self) -> Path:
        return self._directory / f"other-{len(self._record.others) + 1}.yaml"

    # How often it recurs.

    def _settle_on_one(self, candidates: Iterable[Failure], repeats: int) -> None:
        """Save the first candidate that fails at least every second time, or else the one that fails most often."""
        violation, rates = self._violation, []
        for failure in candidates:
            self._save(failure)
            self._measure(repeats)
            if 2 * violation.failed >= violation.played:
                return
            rates.append((violation.failed, violation.played, failure))
        violation.failed, violation.played, failure = max(rates, key=lambda rate: rate[0] / rate[1])
        self._save(failure)

    def _measure(self, repeats: int) -> None:
        violation = self._violation

        def begins(number: int) -> None:
            self._say(f"repeating {violation.playbook}: play {number} of {repeats}")

        violation.played = violation.failed = 0
        for play in self._player.repeat(violation.playbook, None, repeats, begins):
            if self._recurs(play):
                violation.failed += 1
                violation.run, violation.why = str(play.run.path), _why(play.verdict, violation.kind)
            violation.played += 1
            self._record.write(self._directory)
            if 2 * (violation.played - violation.failed) > repeats:
                return


def _violation_in(play: Play, playbook: Path) -> Violation:
    """The weightiest violation of a play. Its schedule is to be saved as ``playbook``."""
    schedule, kind = schedule_of(play.prepared.playbook), play.violations[0]
    why, run = _why(play.verdict, kind), str(play.run.path)
    return Violation(
        kind=kind,
        seed=play.prepared.seed,
        why=why,
        first_why=why,
        run=run,
        first_run=run,
        faults=[strike.in_words() for strike in schedule],
        first_faults=len(schedule),
        playbook=str(playbook),
    )


def _digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:16]


def _kinds(schedule: Schedule) -> set[str]:
    return {strike.action.action for strike in schedule}


def _why(verdict: Verdict, kind: str) -> str:
    return next(claim.text for claim in verdict.claims if claim.id == kind) or f"{kind} does not hold"
