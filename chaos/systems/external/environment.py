"""The system in a target file as the environment of game days. Planning does not load the engine."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from chaos.planning.prepare import Prepared
from chaos.systems.environment import Environment
from chaos.systems.external.resolve import prepare_external

if TYPE_CHECKING:
    from chaos.engine.game import GameDay, Listener
    from chaos.engine.stop import StopRequest
    from chaos.engine.system import RunOptions


class TargetFileEnvironment(Environment):
    def __init__(self, path: Path) -> None:
        self.path = path

    def prepare(self, playbook: str, seed: int | None, values: Sequence[str], *, shared: bool = False) -> Prepared:
        return prepare_external(playbook, self.path, seed=seed, values=values, shared=shared)

    def game_day(
        self,
        prepared: Prepared,
        options: RunOptions,
        stop: StopRequest,
        listener: Listener,
        progress: Callable[[str, int, int], None],
    ) -> GameDay:
        from chaos.engine.game import GameDay
        from chaos.systems.external.system import ExternalSystem

        return GameDay(prepared, options, stop, listener, ExternalSystem(prepared, stop))
