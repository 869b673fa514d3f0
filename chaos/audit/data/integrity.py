"""SQLite's own integrity check, on a copy of a database that a container may be using."""

from __future__ import annotations

import sqlite3
import tempfile
from collections.abc import Callable, Iterable
from contextlib import closing
from pathlib import Path
from typing import NamedTuple

from chaos.audit.copy.container import Container
from chaos.audit.copy.sandbox import Sandbox

SUFFIXES = ("", "-wal", "-journal")
"""SQLite recovers a database from the files beside it."""
ATTEMPTS = 5


class Unchecked(Exception):
    """Raised if SQLite's integrity check cannot tell whether a database is intact. The text says why."""


class Integrity(NamedTuple):
    """The results of SQLite's integrity check on several databases: which are intact, damaged or unchecked."""

    intact: list[str]
    damaged: dict[str, str]
    """What is wrong, by path."""
    unchecked: list[str]
    """The reasons, each with its path."""

    def doubts(self) -> list[str]:
        """Of a check before a fault: why a later one cannot say what the fault has done."""
        failing = [
            f"{path} fails the integrity check even before the fault: {why}" for path, why in self.damaged.items()
        ]
        return failing + self.unchecked


def integrity_of(databases: Iterable[str], damage_of: Callable[[str], str]) -> Integrity:
    result = Integrity([], {}, [])
    for path in databases:
        try:
            damage = damage_of(path)
        except Unchecked as why:
            result.unchecked.append(f"the integrity of {path} cannot be checked: {why}")
            continue
        if damage:
            result.damaged[path] = damage
        else:
            result.intact.append(path)
    return result


def damage_in(sandbox: Sandbox, container: Container, path: str) -> str:
    """What is wrong with a database; empty if it is intact. Raises :class:`Unchecked`."""
    for _ in range(ATTEMPTS):
        with tempfile.TemporaryDirectory(prefix="blackstart-") as directory:
            copy = Path(directory, "database")
            versions = _fetch(sandbox, container, path, copy)
            if not copy.exists():
                raise Unchecked("it is gone")  # the application may have removed it
            damage = check(copy)
            # A copy that was made during a write may be torn, but an intact one proves enough.
            if not damage or versions == _fetch(sandbox, container, path, Path(directory, "again")):
                return damage
    raise Unchecked("it is written to without a pause")


def check(database: Path) -> str:
    """Check a database that nobody else uses. Raises :class:`Unchecked` if this machine's SQLite cannot."""
    if not database.stat().st_size:  # SQLite would take it for a new database
        return "it is empty"
    try:
        with closing(sqlite3.connect(database)) as connection:
            # Without it, SQLite 3.40 takes a schema that uses JSON_VALID for malformed. The schema can call only
            # built-in functions, and never those with side effects, such as load_extension.
            connection.execute("PRAGMA trusted_schema = ON")
            (result,) = connection.execute("PRAGMA integrity_check(1)").fetchone()
    except sqlite3.OperationalError as error:  # such as a collation that only the application has
        raise Unchecked(str(error)) from None
    except sqlite3.DatabaseError as error:
        return str(error)
    return "" if result == "ok" else str(result).splitlines()[-1]


def _fetch(sandbox: Sandbox, container: Container, path: str, copy: Path) -> dict[str, object]:
    """Copy a database out of a container. Returns the size and time of each of its files."""
    return {suffix: sandbox.copy_out(container, path + suffix, Path(f"{copy}{suffix}")) for suffix in SUFFIXES}
