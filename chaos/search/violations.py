"""The files and the plays of a search's violation: its playbooks, its runs, and the fresh copies that replay it."""

from __future__ import annotations

import hashlib
import time
from collections.abc import Callable
from pathlib import Path
from random import Random

import msgspec

from blackstart._shared.files import replace_file
from blackstart._shared.phrases import counted
from blackstart.errors import InputError
from chaos.planning.prepare import Prepared
from chaos.planning.timing import shifted, without_faults
from chaos.playbook import load
from chaos.search.inquiry import inquire
from chaos.search.player import Play, Player, has_injected
from chaos.search.record import Record
from chaos.search.result import Violation
from chaos.search.schedules import Playbooks, Schedule, schedule_of
from chaos.search.strengthening import Limits
from chaos.search.trials import Failure, Trial, Trials
from reports.rundir import RunDir, Verdict, read_events
from reports.rundir.events import events_of
from reports.rundir.vocabulary.game_days import PhaseEvent

SMALLEST, FIRST = "smallest.yaml", "first.yaml"


class Investigation:
    """Looks into the violation of a search's record, as the :class:`~chaos.search.trials.Replayer` of its system.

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
        self._digests: dict[str, str] = {}

    @property
    def _violation(self) -> Violation:
        assert self._record.violation is not None
        return self._record.violation

    def begin(self, play: Play) -> None:
        """Make what a play has shown the record's violation, and say so."""
        if self._record.violation is not None:
            self._set_aside()
        violation = self._record.violation = _violation_in(play, self._directory / SMALLEST)
        violation.age = max(0, self._player.age - 1)
        schedule = schedule_of(play.prepared.playbook)
        (self._directory / FIRST).write_text(self._saved_text(schedule, violation), encoding="utf-8")
        self._save(Failure(schedule, play.verdict, violation.run))
        self._say(f"  FAILED: {violation.why}")
        self._say(f"  report: {play.run.report}")

    def saved(self) -> Failure:
        """The best failure so far. Raises :class:`InputError`."""
        return _failure_in(self._violation.playbook, self._violation.run)

    def _first(self) -> Failure:
        """The whole schedule. Earlier releases did not keep it."""
        path = self._directory / FIRST
        return _failure_in(str(path), self._violation.first_run) if path.exists() else self.saved()

    def finish(self, limits: Limits, shrinking_s: float, pairs: int) -> None:
        inquire(self._first(), self.saved(), Trials(self, self._violation, shrinking_s, self._say), limits, pairs)

    # As a replayer.

    def play(self, schedule: Schedule, *, is_shifted: bool) -> Trial | None:
        violation = self._violation
        rng = Random(f"{violation.seed}/{violation.shrinking_plays}/{violation.pairs_played}")
        return self._play(schedule, lambda prepared: shifted(prepared, rng) if is_shifted else prepared)

    def play_without_faults(self, schedule: Schedule, exposed_s: float) -> Trial | None:
        return self._play(schedule, lambda prepared: without_faults(prepared, exposed_s))

    def digest(self, schedule: Schedule) -> str:
        key = repr(list(schedule))  # far quicker than its playbook
        if key not in self._digests:
            text = self._text(schedule, self._violation)
            self._digests[key] = hashlib.sha256(text.encode()).hexdigest()[:16]
        return self._digests[key]

    def adopt(self, failure: Failure) -> None:
        is_of_other_kinds = not _kinds(failure.schedule) <= _kinds(self.saved().schedule)
        if is_of_other_kinds and not _kinds(failure.schedule) <= _kinds(self._first().schedule):
            self._set_aside()
        self._save(failure)

    def checkpoint(self) -> None:
        self._save(self.saved())

    def _play(self, schedule: Schedule, adjusted: Callable[[Prepared], Prepared]) -> Trial | None:
        began_s, path = time.monotonic(), self._directory / "candidate.yaml"
        path.write_text(self._text(schedule, self._violation), encoding="utf-8")
        try:
            prepared = self._player.prepare(str(path), None)
        except InputError as error:
            self._say(f"  refused: {error.message}")
            return None
        finally:
            path.unlink()
        play = self._player.play(adjusted(prepared))
        trial = Trial(play.verdict, str(play.run.path), _exposed_s(play), time.monotonic() - began_s)
        if play.has_passed:
            play.discard()
        elif play.violations and self._violation.kind not in play.violations:
            self._keep_other(play, schedule)
        return trial

    # The files.

    def _text(self, schedule: Schedule, violation: Violation) -> str:
        title = f"{violation.kind} fails after {counted(len(schedule), 'fault')}"
        return self._playbooks.of(schedule, title, seed=violation.seed)

    def _saved_text(self, schedule: Schedule, violation: Violation) -> str:
        title = f"A regression test for {violation.kind}"
        return self._playbooks.of(schedule, title, description=violation.description(), seed=violation.seed)

    def _save(self, failure: Failure) -> None:
        violation = self._violation
        violation.faults = [strike.in_words() for strike in failure.schedule]
        violation.run, violation.why = failure.run, _why(failure.verdict, violation.kind)
        replace_file(self._directory / SMALLEST, self._saved_text(failure.schedule, violation).encode())
        self._record.write(self._directory)

    def _set_aside(self) -> None:
        """Keep the violation as it is, before one takes its place that may be another bug."""
        path = self._path_of_next_other()
        path.write_bytes((self._directory / SMALLEST).read_bytes())
        self._record.others.append(msgspec.structs.replace(self._violation, playbook=str(path), in_vain=[]))

    def _keep_other(self, play: Play, schedule: Schedule) -> None:
        """Keep a candidate that breaks another claim, unless one has broken that claim before."""
        other = _violation_in(play, self._path_of_next_other())
        if other.kind in {known.kind for known in self._record.others}:
            return
        Path(other.playbook).write_text(self._saved_text(schedule, other), encoding="utf-8")
        self._record.others.append(other)

    def _path_of_next_other(self) -> Path:
        return self._directory / f"other-{len(self._record.others) + 1}.yaml"


def _failure_in(playbook: str, run: str) -> Failure:
    verdict = RunDir.open(run).read_verdict()
    if verdict is None:
        raise InputError(f"{run} has lost its verdict", hint="Begin another search.")
    return Failure(schedule_of(load(playbook)[0]), verdict, run)


def _exposed_s(play: Play) -> float:
    """For how long its faults, and the recovery from them, have lengthened a play."""
    events, _ = read_events(play.run.events)
    times_s = [
        event["t"] for event in events_of(PhaseEvent, events) if event.get("phase") in ("method", "steady-after")
    ]
    if not times_s:
        return 0.0
    return max(0.0, float(times_s[-1] - times_s[0]) - play.prepared.plan.after_s)


def _violation_in(play: Play, playbook: Path) -> Violation:
    """The weightiest violation of a play. Its schedule is to be saved as ``playbook``."""
    schedule, kind = schedule_of(play.prepared.playbook), play.violations[0]
    why, run = _why(play.verdict, kind), str(play.run.path)
    violation = Violation(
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
    if not has_injected(play.verdict):
        violation.happened_without_faults(run)
    return violation


def _kinds(schedule: Schedule) -> set[str]:
    return {strike.action.action for strike in schedule}


def _why(verdict: Verdict, kind: str) -> str:
    return next(claim.text for claim in verdict.claims if claim.id == kind) or f"{kind} does not hold"
