"""Sorted rows that may outgrow memory, for the controller's own copies of partitions."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any, cast

import apsw

from cluster.store.btree import FILLED_BYTES_MAX, Write

CACHE_KIB = 32 << 10
VFS = "scratch"

ScratchError = apsw.Error
"""Raised if the temporary file cannot be created or cannot grow."""


class _SyncedFile(apsw.VFSFile):
    """Left to itself, the kernel writes a gigabyte back at once, and leaders on the same disk lose their leases."""

    _unsynced = 0

    def xWrite(self, data: Any, offset: int) -> None:
        super().xWrite(data, offset)
        self._unsynced += len(data)
        if self._unsynced > FILLED_BYTES_MAX:
            self._unsynced = 0
            self.xSync(apsw.SQLITE_SYNC_NORMAL | apsw.SQLITE_SYNC_DATAONLY)


class _SyncedVFS(apsw.VFS):
    def xOpen(self, name: Any, flags: list[int]) -> _SyncedFile:
        return _SyncedFile("", name, flags)


_registered = _SyncedVFS(VFS, "")


class ScratchRows:
    """What exceeds the cache is appended to an unnamed file in ``TMPDIR``, which disappears with this object."""

    def __init__(self) -> None:
        self._connection = apsw.Connection("", vfs=VFS)
        self._connection.execute(
            f"PRAGMA page_size = 32768; PRAGMA cache_size = -{CACHE_KIB}; PRAGMA journal_mode = OFF;"
            "CREATE TABLE writes(key BLOB, value BLOB); BEGIN"
        ).fetchall()

    def apply(self, writes: Iterable[Write]) -> None:
        self._connection.executemany("INSERT INTO writes VALUES(?, ?)", writes)

    def __iter__(self) -> Iterator[tuple[bytes, bytes]]:
        """Keys and values, in key order."""
        execute = self._connection.execute
        for key, last in execute("SELECT key, max(rowid) FROM writes GROUP BY key ORDER BY key"):
            # Apart, or SQLite would sort the values along with the keys.
            if (value := execute("SELECT value FROM writes WHERE rowid = ?", (last,)).get) is not None:
                yield cast(bytes, key), value
