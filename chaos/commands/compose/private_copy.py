"""``--compose`` of ``plan`` and ``run``. The audit's machinery is imported only if a copy is started."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import AbstractContextManager
from pathlib import Path
from typing import NamedTuple

from blackstart.errors import InputError
from chaos.playbook import find
from chaos.systems.environment import Environment


class PrivateCopy(NamedTuple):
    """What ``--compose`` and its companions ask for."""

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

    def started_for(self, playbook: str, values: Sequence[str]) -> AbstractContextManager[Environment]:
        from chaos.commands.compose.options import Subject

        find(playbook)  # before anything is built
        return Subject(self.files, self.profiles, self.skipped, self.allowed).environment(self.targets, values)
