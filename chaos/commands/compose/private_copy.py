"""Starts a private copy of a Compose project for ``blackstart plan`` and ``run``, if they are given ``--compose``.

The audit's machinery is imported only if a copy is started.
"""

from __future__ import annotations

import os
from collections.abc import Sequence
from contextlib import AbstractContextManager
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from blackstart._shared.documents.variables import Variables, settings
from blackstart.errors import InputError
from chaos.engine.environment import Environment
from chaos.playbook import Playbook, find, load

if TYPE_CHECKING:
    from chaos.audit.model.rehearsals import Rehearsals
    from chaos.drills.handover import ForPlayers


class PrivateCopy(NamedTuple):
    """The private copy that ``--compose`` and its companion options ask for."""

    targets: Path
    files: list[Path]
    profiles: list[str] | None
    skipped: list[str] | None
    allowed: list[str] | None

    @classmethod
    def of(
        cls,
        targets: Path | None,
        files: list[Path] | None,
        profiles: list[str] | None,
        skipped: list[str] | None,
        allowed: list[str] | None,
    ) -> PrivateCopy | None:
        """None without these options. Raises :class:`InputError` if they are incomplete."""
        if files and targets:
            return cls(targets, files, profiles, skipped, allowed)
        if files or profiles or skipped or allowed:
            raise InputError("--compose needs --targets; --profile, --skip and --allow need both")
        return None

    def started_for(
        self, playbooks: Sequence[str], values: Sequence[str], out: Path | None = None, cpu_weight: bool | None = False
    ) -> AbstractContextManager[Environment]:
        """With ``out``, the directory of the results, the command may go on beside an engine in a virtual machine."""
        from chaos.commands.compose.options import Subject

        players = needs_of_players(playbooks, values)  # before anything is built
        rehearsals = rehearsals_in(playbooks[0], values)
        subject = Subject(self.files, self.profiles, self.skipped, self.allowed, rehearsals, cpu_weight, players)
        if out is not None and players is None:  # their pages and their Compose file would be out of reach
            subject.leave_to_a_controller(out)
        return subject.environment(self.targets, values)


def needs_of_players(playbooks: Sequence[str], values: Sequence[str]) -> ForPlayers | None:
    """Raises :class:`InputError` for a playbook with mistakes."""
    from chaos.drills.handover import ForPlayers

    written = [playbook for name in playbooks if (playbook := read_ahead(name, values))]
    return ForPlayers.of(written) if written else ForPlayers()


def rehearsals_in(playbook: str, values: Sequence[str]) -> Rehearsals:
    from chaos.audit.model.rehearsals import NONE, Rehearsals

    written = read_ahead(playbook, values)
    return NONE if written is None else Rehearsals.of(written)


def read_ahead(playbook: str, values: Sequence[str]) -> Playbook | None:
    """None for a pipe, which can be read only once."""
    from chaos.audit.planning.playbooks import PROJECT_VARIABLE

    if not find(playbook).is_file():
        return None
    return load(playbook, Variables(os.environ, {**settings(values), PROJECT_VARIABLE: "copy"}))[0]
