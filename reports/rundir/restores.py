"""``restores.json``: the contents and restore time of each table that was restored from the load's table."""

from __future__ import annotations

import msgspec


class RestoredTable(msgspec.Struct, frozen=True, kw_only=True):
    """A restored table's contents, and bounds on its restore time (history clock) that allow for node clock skew."""

    name: str
    source: str
    from_ns: int
    until_ns: int
    values: dict[str, str] = {}
    """By key, of items that are written whole."""
    lists: dict[str, list[str]] = {}
    gains: dict[str, int] = {}
    """Of accounts: their balance, less the first one."""
    took_s: float = 0.0
    within_s: float | None = None
    """The restore's time limit."""
    failure: str = ""
    """Why the database gave no table."""
    unread: str = ""
    """Why the table could not be read."""


class RestoredTables(msgspec.Struct, frozen=True, kw_only=True):
    """The contents of ``restores.json``: all tables that were restored during a run."""

    schema: int = 1
    tables: list[RestoredTable] = []

    def later(self, ns: int) -> RestoredTables:
        """A copy with all times shifted by ``ns``."""
        moved = [msgspec.structs.replace(t, from_ns=t.from_ns + ns, until_ns=t.until_ns + ns) for t in self.tables]
        return RestoredTables(tables=moved)
