"""Sorted rows that may outgrow memory, for the controller's own copies of partitions."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import groupby
from typing import cast

import apsw

CACHE_KIB = 32 << 10


class ScratchRows:
    """What exceeds the cache goes to an unnamed file in ``TMPDIR``, which disappears with this object."""

    def __init__(self) -> None:
        self._connection = apsw.Connection("")
        self._connection.execute(
            f"PRAGMA page_size = 32768; PRAGMA cache_size = -{CACHE_KIB}; PRAGMA journal_mode = OFF;"
            "CREATE TABLE rows(key BLOB PRIMARY KEY, value BLOB); BEGIN"
        ).fetchall()

    def apply(self, writes: Iterable[tuple[bytes, bytes | None]]) -> None:
        """Apply writes in order. A value of None deletes its row."""
        for deletes, run in groupby(writes, lambda write: write[1] is None):
            if deletes:
                self._connection.executemany("DELETE FROM rows WHERE key = ?", ((key,) for key, _ in run))
            else:
                self._connection.executemany(
                    "INSERT INTO rows VALUES(?, ?) ON CONFLICT(key) DO UPDATE SET value = excluded.value", run
                )

    def __iter__(self) -> Iterator[tuple[bytes, bytes]]:
        """Keys and values, in key order."""
        return cast(Iterator[tuple[bytes, bytes]], self._connection.execute("SELECT key, value FROM rows ORDER BY key"))
