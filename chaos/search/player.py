"""Plays one playbook after the other, by default each on a system that starts afresh if it can."""

from __future__ import annotations

import shutil
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from random import Random
from typing import NamedTuple

from blackstart.errors import Deviation, Interrupted
from chaos.engine.environment import Environment
from chaos.engine.stop import StopRequest, signals
from chaos.engine.system import RunOptions
from chaos.planning.prepare import Prepared
from chaos.planning.timing import shifted
from chaos.search.earlier_writes import of_an_earlier_run, sample_after
from chaos.search.schedules import schedule_of
from chaos.systems.earlier_runs import EarlierRuns
from chaos.systems.system import ExternalSystem
from reports.judges.run_claims import OF_THE_PLATFORM
from reports.rundir import Operation, RunDir, Verdict


def violations_in(verdict: Verdict) -> list[str]:
    """The ids of the refuted claims about the system, the weightiest first."""
    refuted = [claim.id for claim in verdict.claims if claim.state == "refuted" and claim.blocks]
    return [name for name in refuted if name not in OF_THE_PLATFORM]


def has_injected(verdict: Verdict) -> bool:
    return any(fault.injected_s is not None for fault in verdict.faults)


class Play(NamedTuple):
    """One finished execution of a playbook: its plan, its run directory and its verdict."""

    prepared: Prepared
    run: RunDir
    verdict: Verdict

    @property
    def violations(self) -> list[str]:
        return violations_in(self.verdict)

    @property
    def has_begun(self) -> bool:
        """Whether it has come as far as its faults, as it does once its load is steady."""
        return any(fault.effect != "planned" or fault.injected_s is not None for fault in self.verdict.faults)

    @property
    def has_passed(self) -> bool:
        return self.verdict.verdict == "passed"

    def discard(self) -> None:
        shutil.rmtree(self.run.path)


class Player:
    """Plays playbooks one after the other in one environment.

    ``values`` are those of ``--set``. ``is_used`` says that the system has been played on already.
    """

    def __init__(
        self, environment: Environment, options: RunOptions, values: Sequence[str] = (), *, is_used: bool = False
    ) -> None:
        self.environment = environment
        self.values = values
        self._options = options
        self._is_used = is_used
        self._interruption: Interrupted | None = None
        self.age = 0
        """The plays since the system has started afresh."""
        self._earlier: list[Operation] = []
        """A sample of what those have written."""
        self._messages: list[Operation] = []
        """What the latest has left in a queue."""
        self._earlier_runs = EarlierRuns()

    def go_on_after(self, play: Play) -> None:
        """Leave the system as a play has left it, if that has passed and has damaged nothing for good."""
        is_damaged = any(strike.action.fault.permanent for strike in schedule_of(play.prepared.playbook))
        if self._keeps_data(play.prepared) and play.has_passed and not is_damaged:
            self._is_used = False
            rng = Random(play.prepared.seed)
            self._earlier = sample_after(play.run, play.verdict, self._earlier, self._earlier_runs.setups, rng)
            self._messages = [of_an_earlier_run(enqueue, play.run) for enqueue in self._earlier_runs.messages]

    def _keeps_data(self, prepared: Prepared) -> bool:
        """The user's command for a reset runs after every play."""
        return prepared.on_copy or not self.environment.starts_afresh

    def take_back(self, play: Play) -> None:
        """Before a play that never began is played again.

        A copy that earlier faults have left unsteady must not get away with it, so only an unused one starts afresh.
        """
        if self._keeps_data(play.prepared) and self.age > 1:
            self._is_used, self.age = False, self.age - 1

    def prepare(self, playbook: str, seed: int | None) -> Prepared:
        """Plan the next play. It holds only until the one after it is planned."""
        if self._interruption is not None:
            raise self._interruption
        if self._is_used:
            self.environment.start_afresh()
            self._is_used, self.age, self._earlier = False, 0, []
            self._messages, self._earlier_runs = [], EarlierRuns()
        return self.environment.prepare(playbook, seed, self.values)

    def play(self, prepared: Prepared, *, may_go_on: bool = False) -> Play:
        """If the search ``may_go_on`` after it, the play leaves writes for the next to read.

        Raises :class:`Interrupted` once the faults are reverted, if a person has stopped it. If the play was over by
        then and has shown a violation, that is returned, and the next play raises."""
        self._is_used = True
        self.age += 1
        stop = StopRequest()
        with signals(stop, at_once=True):
            options = replace(self._options, earlier=[*self._earlier, *self._messages])
            self._messages, self._earlier_runs.messages = [], []  # they can be read only once
            game = self.environment.game_day(prepared, options, stop, _ignore, _ignore)
            if may_go_on and self._keeps_data(prepared):
                assert isinstance(game.system, ExternalSystem)
                game.system.earlier_runs = self._earlier_runs
            verdict = game.play()
        play = Play(prepared, game.run, verdict)
        if stop.ended == "interrupted" or stop.hurry.is_set():
            self._interruption = Interrupted(stop.reason)
            if verdict.ended != "completed" or not play.violations:
                raise self._interruption
        return play

    def refuse_to_follow(self, play: Play) -> None:
        """Raise :class:`Deviation` if further faults would strike a system that is in trouble, or still has one."""
        if play.verdict.ended != "completed" and not self.environment.starts_afresh:
            raise Deviation(f"a run did not complete, and the system does not start afresh: see {play.run.report}")

    def repeat(self, playbook: str, seed: int | None, count: int, begins: Callable[[int], object]) -> Iterator[Play]:
        """Play a playbook as it is, and then with shifted timing. ``begins`` is told the number of each play."""
        for number in range(1, count + 1):
            begins(number)
            prepared = self.prepare(playbook, seed)
            seed = prepared.seed  # or the targets would change, too
            yield self.play(prepared if number == 1 else shifted(prepared, Random(f"{seed}/repeat/{number}")))


def _ignore(*_: object) -> None:
    """Nobody watches the single plays."""
