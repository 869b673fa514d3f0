"""The options that describe a private copy. Commands that only may use one import nothing else for it."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import AbstractContextManager
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, NamedTuple

import typer

from blackstart.errors import InputError

if TYPE_CHECKING:
    from chaos.systems.environment import Environment

Files = Annotated[list[Path] | None, typer.Argument(help="Compose files, or their directory; by default, this one.")]
ComposeOption = Annotated[
    list[Path] | None,
    typer.Option(
        "--compose", metavar="FILE", help="With --targets: play on a private copy of this project; repeatable."
    ),
]
Profiles = Annotated[list[str] | None, typer.Option("--profile", help="A Compose profile to enable; repeatable.")]
Skipped = Annotated[
    list[str] | None, typer.Option("--skip", metavar="SERVICE", help="Leave it out of the copy; repeatable.")
]
Allowed = Annotated[
    list[str] | None, typer.Option("--allow", help="Let the copy reach: dns, outside or host; repeatable.")
]
Journeys = Annotated[
    list[Path] | None, typer.Option("--journey", metavar="FILE", help="Write and read back with it; repeatable.")
]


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
        from chaos.playbook import find

        find(playbook)  # before anything is built
        return Subject(self.files, self.profiles, self.skipped, self.allowed).environment(self.targets, values)
