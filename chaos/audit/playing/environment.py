"""Lets ordinary game days be planned and played on a private copy of a Compose project."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from pathlib import Path

from chaos.audit.playing.runner import Runner
from chaos.engine.environment import Environment, Handover
from chaos.engine.game import GameDay, Listener
from chaos.engine.stop import StopRequest
from chaos.engine.system import RunOptions
from chaos.planning.prepare import Prepared


class CopyEnvironment(Environment):
    """The environment that plans and plays game days on a runner's private copy, with a target file that names it.

    ``hand_over`` gives the copy to the players of a drill.
    """

    def __init__(
        self, runner: Runner, targets: Path, hand_over: Callable[[], AbstractContextManager[Handover]] | None = None
    ) -> None:
        self._hand_over = hand_over
        self._runner = runner
        self._targets = targets
        self._password: str | None = None
        self._latest: GameDay | None = None

    def prepare(self, playbook: str, seed: int | None, values: Sequence[str], *, shared: bool = False) -> Prepared:
        prepared, self._password = self._runner.prepare(playbook, self._targets, seed, values)
        return prepared

    def game_day(
        self,
        prepared: Prepared,
        options: RunOptions,
        stop: StopRequest,
        listener: Listener,
        progress: Callable[[str, int, int], None],
    ) -> GameDay:
        self._latest = GameDay(prepared, options, stop, listener, self._runner.system(prepared, stop, self._password))
        return self._latest

    def weighs(self, prepared: Prepared, *, is_asked: bool) -> bool:
        return False  # that was decided before the copy was made

    def handed_over(self) -> AbstractContextManager[Handover]:
        return super().handed_over() if self._hand_over is None else self._hand_over()

    @property
    def starts_afresh(self) -> bool:
        return True

    def start_afresh(self) -> None:
        # The load of a target file is no part of what a clone has to prove, so only a game day shows whether it works.
        if self._runner.is_clone and self._latest is not None and self._latest.deviation is not None:
            self._runner.origin.give_up()
        self._runner.restart()
