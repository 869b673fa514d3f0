"""Searches for faults that break a system's promise, and then for the smallest playbook that repeats the violation.

The first schedules measure the failovers, the next give every kind of fault every aim, and the rest are random.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from pathlib import Path

from blackstart._shared.phrases import listed, span
from blackstart.errors import Deviation
from chaos.search.playbook_shrinker import suspects
from chaos.search.player import Play, Player
from chaos.search.record import Record, coverage_of, failover_of
from chaos.search.result import Inconclusive
from chaos.search.schedules import Playbooks, Schedule, in_words, schedule_of
from chaos.search.strengthening import Limits
from chaos.search.tour import Tour, outlasting_s
from chaos.search.violations import Investigation

INCONCLUSIVE_MAX = 3
"""So many in a row end the search: the next would hardly be better."""


class Search:
    """Plays schedules until one shows a violation, and then looks for the smallest playbook that repeats it.

    Its files go into ``directory``, and the record is written there after every play.
    """

    def __init__(
        self, player: Player, playbooks: Playbooks, record: Record, directory: Path, say: Callable[[str], None]
    ) -> None:
        self._player = player
        self._playbooks = playbooks
        self._record = record
        self._directory = directory
        self._say = say
        self._investigation = Investigation(player, playbooks, record, directory, say)
        self._seconds = 0.0
        """For how long it is to begin schedules."""
        self._spent_s = 0.0
        self._inconclusive = 0

    def run(self, seconds: float, shrinking_s: float, pairs: int) -> None:
        """Begin new schedules for so long. A violation gets ``shrinking_s``, and a control of so many ``pairs``.

        Raises :class:`Interrupted`, :class:`Deviation` or :class:`InputError`.
        """
        self._seconds, limits = seconds, self._checked_limits()
        tour = Tour(limits.nodes, limits.budget, limits.space, self._record.seed)
        while True:
            violation = self._record.violation
            if violation is not None and not self._player.environment.starts_afresh:
                return
            if violation is not None and violation.is_due(pairs):
                self._investigation.finish(limits, shrinking_s, pairs)
            is_found = violation is not None and violation.recurs is not False
            if is_found or self._spent_s >= seconds:
                return
            self._play_next(tour, limits)

    def _checked_limits(self) -> Limits:
        # The errors of random faults speak of explore.survives, not of target sets.
        prepared = self._player.prepare(self._random(), self._record.seed)
        if text := self._playbooks.every_fault():
            check = self._write("every-fault.yaml", text)
            self._player.prepare(check, 0)
            Path(check).unlink()
        budget, space = prepared.playbook.safety.budget, prepared.subject.fault_space
        return Limits(prepared.plan.nodes, budget, space, self._playbooks.longest_s)

    def _write(self, name: str, text: str) -> str:
        (self._directory / name).write_text(text, encoding="utf-8")
        return str(self._directory / name)

    def _random(self) -> str:
        longest_s = max(map(outlasting_s, self._record.failovers_s.values()), default=0.0)
        return self._write("random.yaml", self._playbooks.random(longest_s))

    def _written(self, schedule: Schedule, title: str) -> str:
        return self._write("schedule.yaml", self._playbooks.of(schedule, title))

    def _play_next(self, tour: Tour, limits: Limits) -> None:
        record, longest_s = self._record, self._playbooks.longest_s
        failovers = tour.failovers(longest_s)
        unmeasured = {role: cut for role, cut in failovers.items() if role not in record.failovers_s}
        if record.violation is not None and record.drawn % 2:  # it is rare, and so gets every second schedule
            rare = self._investigation.saved()
            causes = suspects(rare, record.violation.kind)[:2]
            nearby = limits.repeated(causes, rare.verdict, record.seed + record.drawn)
            play = self._play(self._written(nearby, "Near a violation"))
        elif unmeasured:
            role = next(iter(unmeasured))
            play = self._play(self._written(unmeasured[role], f"A failover of {role}"))
            if self._has_proved_something:
                record.failovers_s[role] = failover_of(play)
        elif schedule := tour.schedule(record.toured, record.failovers_s, longest_s):
            play = self._play(self._written(schedule, "One fault after the other"))
            if self._has_proved_something:
                record.toured += len(schedule)
        else:
            play = self._play(self._random())
        record.undrawn = self._unplayed(tour)
        record.write(self._directory)
        if play.has_passed and self._has_proved_something:
            play.discard()
        self._player.refuse_to_follow(play)
        if self._inconclusive == INCONCLUSIVE_MAX:
            raise Deviation(f"{INCONCLUSIVE_MAX} runs in a row proved nothing")

    def _unplayed(self, tour: Tour) -> list[str]:
        """The pairs of the tour whose turn has not come, or that were left out when it came."""
        coverage, pairs = self._record.coverage, list(map(tour.in_words, tour.pairs))
        # Some pairs are played before their turn: to measure a failover, or by an earlier release.
        played = {f"{kind} of {aim}" for kind, aims in coverage.faults.items() for aim in aims}
        left_out = {f"{kind} of {aim}" for kind, aim in coverage.never_played()}
        pending = left_out.union(pairs[self._record.toured :]) - played
        return [pair for pair in dict.fromkeys(pairs) if pair in pending]

    @property
    def _has_proved_something(self) -> bool:
        """Of the latest play."""
        return not self._inconclusive

    def _play(self, playbook: str) -> Play:
        record = self._record
        play = self._play_once(playbook)
        if not (play.has_begun or play.violations):
            record.false_starts.append(Inconclusive(run=str(play.run.path), why=_why_invalid(play)))
            self._say(f"  it never began: {_why_invalid(play)}")
            self._player.take_back(play)
            play = self._play_once(playbook)
        record.drawn += 1
        self._inconclusive = 0 if self._take(play) else self._inconclusive + 1
        return play

    def _play_once(self, playbook: str) -> Play:
        record, began_s = self._record, time.monotonic()
        prepared = self._player.prepare(playbook, record.seed + record.drawn)
        progress = f"[{span(self._spent_s)} of {span(self._seconds)}] schedule {record.drawn + 1}"
        self._say(f"{progress}: {in_words(schedule_of(prepared.playbook))}")
        play = self._player.play(prepared, may_go_on=True)
        took_s = time.monotonic() - began_s
        self._spent_s += took_s
        record.seconds = round(record.seconds + took_s, 1)
        return play

    def _take(self, play: Play) -> bool:
        """Record a play. False if it proves nothing."""
        verdict, coverage = play.verdict, coverage_of(play)
        if play.violations:
            self._record.coverage.add(coverage)
            self._investigation.begin(play)
            return True
        if not (play.has_passed and coverage.acknowledged_writes + coverage.answered_reads):
            why = "no operation succeeded" if play.has_passed else _why_invalid(play)
            self._record.inconclusive.append(Inconclusive(run=str(play.run.path), why=why))
            self._say(f"  {'invalid' if play.has_passed else verdict.verdict}: {why}")
            return False
        self._record.coverage.add(coverage)
        self._say(f"  passed: {listed(coverage.traffic())}")
        for kind, counts in coverage.missed.items():
            self._say(f"  left out: {kind} of {listed(list(counts))}")
        self._player.go_on_after(play)
        return True


def _why_invalid(play: Play) -> str:
    """The first reason after the headline."""
    headline, *reasons = play.verdict.why
    return next(iter(reasons), headline)
