"""Damage to a cluster's disks as an active fault. It has no undo, so it lasts until the database has repaired it."""

from __future__ import annotations

from collections import defaultdict
from contextlib import suppress
from pathlib import Path
from typing import Final

from chaos.machines import claims
from reports.rundir import read_ledger
from reports.rundir.ledger import DamageEntry

FOLDER: Final = "damaged-by"


def announce_ledger(state_dir: Path, ledger: Path) -> None:
    """Link a game day's ledger into the cluster's state directory, where its monitor finds it."""
    with suppress(OSError):  # the cluster is another user's
        (state_dir / FOLDER).mkdir(exist_ok=True)
        (state_dir / FOLDER / ledger.parent.name).symlink_to(ledger.resolve())


class Damage:
    """Follows ``own``, the ledger of faults by hand, and that of a game day for as long as it keeps that up to date."""

    def __init__(self, state_dir: Path, own: Path) -> None:
        self._state_dir, self._own = state_dir, own
        self._known = self._faults().keys()

    def _faults(self) -> dict[tuple[str, str], list[DamageEntry]]:
        """The entries of each, by its name and an id."""
        faults = defaultdict(list)
        of_game_days = [self._state_dir / FOLDER / use.run for use in claims.uses(self._state_dir) if use.run]
        for path in (self._own, *of_game_days):
            for entry in read_ledger(path) if path.exists() else ():
                faults[entry.fault, f"{path.name} {entry.id.partition('.')[0]} {entry.fault}"].append(entry)
        return faults

    def look(self) -> dict[tuple[str, str], list[str]]:
        """The nodes of each fault that is not repaired. One that is new is there once, however soon it was."""
        faults = self._faults()
        shown = [
            key for key, entries in faults.items() if key not in self._known or any(one.is_open for one in entries)
        ]
        self._known = faults.keys()
        return {key: sorted({entry.node for entry in faults[key]}) for key in shown}
