"""Reads and validates which rehearsals a user has asked an audit for: a restore, an upgrade or a surge."""

from __future__ import annotations

from collections.abc import Collection
from pathlib import Path
from typing import NamedTuple

from blackstart._shared.documents.check import DocumentKind
from blackstart._shared.documents.problems import DocumentError, in_order, suggest
from blackstart._shared.documents.source import read_text
from blackstart.errors import InputError
from chaos.playbook.model import Playbook
from chaos.playbook.rehearsals import BackupProcedure, RestoreBackupAction, UpgradeAction

KIND = DocumentKind(
    name="backup file",
    model=BackupProcedure,
    about="a backup file is a mapping with 'backup' and 'restore'",
    elsewhere={"backup.command": "write 'run'", "restore.command": "write 'run'"},
    others={"method": "a playbook", "services": "a Compose file", "write": "a journey"},
)


class Rehearsals(NamedTuple):
    """The rehearsals that a user has asked for: a restore, an upgrade, a surge, or none."""

    backup: BackupProcedure | None = None
    older: str = ""
    """The release that an upgrade begins with."""
    has_surge: bool = False

    @classmethod
    def of(cls, playbook: Playbook) -> Rehearsals:
        """Those for which a private copy must be prepared."""
        backups = [action.with_ for action in playbook.method if isinstance(action, RestoreBackupAction)]
        releases = [action.with_.from_ for action in playbook.method if isinstance(action, UpgradeAction)]
        return cls(next(iter(backups), None), next(iter(releases), ""))

    def refuse_impossible(self, services: Collection[str], allowed: Collection[str]) -> None:
        """Raises :class:`InputError`."""
        if allowed and any(self):
            why = "a restore, an upgrade or a surge could then reach production"
            raise InputError(f"--allow is refused: {why}", hint="Leave it out, and --skip what needs it.")
        for name in sorted(self.backup.services()) if self.backup else ():
            if name not in services:
                raise InputError(f"a step of the backup names no service: '{name}'{suggest(name, list(services))}")


NONE = Rehearsals()


def read_backup(path: Path) -> BackupProcedure:
    """Its variables are left to the shell in the container. Raises :class:`DocumentError`."""
    procedure, document = KIND.read(read_text(path), str(path))
    if procedure is None or document.problems:
        raise DocumentError(str(path), in_order(document.problems))
    return procedure
