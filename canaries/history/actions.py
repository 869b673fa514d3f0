"""``canaries/actions.sqlite``: what people have done from the dashboard, which writes it. The monitor reads it."""

from __future__ import annotations

from contextlib import closing
from pathlib import Path
from typing import Final, Literal, NamedTuple

from canaries.history.series import KEPT_S, Database, select

FILE: Final = "actions.sqlite"
KEPT: Final = 2000

Kind = Literal["silence", "end-silence", "acknowledge", "note"]

_SCHEMA: Final = (
    "CREATE TABLE IF NOT EXISTS actions (at REAL, who TEXT, kind TEXT, subject TEXT, text TEXT, until REAL)"
)
_PRUNE: Final = f"DELETE FROM actions WHERE at < ? OR rowid <= (SELECT max(rowid) FROM actions) - {KEPT}"


class Action(NamedTuple):
    """One thing that somebody has done. Times are Unix seconds."""

    at: float
    who: str
    kind: Kind
    subject: str
    """Of a silence, its pattern; of an acknowledgement, the alarm; of a note, the endpoint, or nothing for all."""
    text: str = ""
    """A silence's reason, or a note for customers. A note without text takes back the earlier ones on its subject."""
    until: float | None = None
    """The end of a silence."""


class _Actions(Database):
    def add(self, action: Action) -> None:
        with self._transaction() as db:
            db.execute("INSERT INTO actions VALUES (?, ?, ?, ?, ?, ?)", action)
            db.execute(_PRUNE, [action.at - KEPT_S])


def record_action(directory: Path, action: Action) -> None:
    """Add to those of a run's directory ``canaries``. Raises :class:`sqlite3.Error`."""
    with closing(_Actions(directory / FILE, _SCHEMA)) as actions:
        actions.add(action)


def read_actions(directory: Path) -> list[Action]:
    """The oldest first."""
    return [Action(*row) for row in select(directory / FILE, "SELECT * FROM actions ORDER BY rowid")]
