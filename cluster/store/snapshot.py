"""Reading all items of a replica as of one position while writes go on.

An exclusive SQLite connection has no second reader, so the snapshot is logical: before a write overwrites a key that
the reader has not passed, the replica hands the old value to the snapshot (copy on write), and reading merges the two.
What that costs is bounded: a reader too slow for the writes expires and is begun again.
"""

from __future__ import annotations

from collections.abc import Callable
from heapq import heappop, heappush
from types import TracebackType

PRESERVED_BYTES_MAX = 64 * 1024 * 1024
ROWS_PER_READ = 512
BYTES_PER_READ = 256 * 1024
ENTRY_OVERHEAD_BYTES = 200


class SnapshotExpired(Exception):
    """The B-tree was written faster than the snapshot was read, or was replaced or destroyed; take a new one."""


class TreeView:
    """Reads a B-tree snapshot in key order, at one log position. A context manager, created by ``Tree.snapshot``."""

    def __init__(
        self,
        position: int,
        fetch: Callable[[TreeView, int], list[tuple[bytes, bytes]]],
        closed: Callable[[TreeView], None],
    ) -> None:
        self.position = position
        self.cursor: bytes | None = None
        """The last key passed; None before the first."""
        self._fetch = fetch
        self._closed = closed
        self._preserved: dict[bytes, bytes | None] = {}
        self._preserved_keys: list[bytes] = []
        """A heap, so that a read costs no more as more is preserved."""
        self.preserved_bytes = 0
        self.written_bytes = 0
        """Written to the B-tree since the snapshot's position."""
        self._expired = False
        self._finished = False

    def read(self, limit: int = ROWS_PER_READ) -> list[tuple[bytes, bytes]]:
        """The next items, at most about ``limit``; an empty list at the end. Blocks: call it in ``offload``.

        Raises :class:`SnapshotExpired`, and what reading the replica raises.
        """
        while not self._finished:
            rows = self._fetch(self, limit)
            if rows:
                return rows
        return []

    @property
    def backlog_bytes(self) -> int:
        """What the snapshot costs in memory so far: old rows, or else the log that its receiver will need."""
        return max(self.preserved_bytes, self.written_bytes)

    def close(self) -> None:
        """Close the snapshot, so that writers stop preserving old values for it. May be called twice."""
        self._finished = True
        self._preserved.clear()
        self._closed(self)

    def __enter__(self) -> TreeView:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        self.close()

    # --- for the replica, under its lock ---

    def wants(self, key: bytes) -> bool:
        """Whether the snapshot needs the old value of ``key`` before a write: it is neither read nor preserved yet."""
        if self._finished or self._expired:
            return False
        return (self.cursor is None or key > self.cursor) and key not in self._preserved

    def preserve(self, key: bytes, old: bytes | None) -> None:
        """Keep the value (None: absent) that ``key`` had at the snapshot's position."""
        self._preserved[key] = old
        heappush(self._preserved_keys, key)
        self.preserved_bytes += len(key) + len(old or b"") + ENTRY_OVERHEAD_BYTES
        if self.preserved_bytes > PRESERVED_BYTES_MAX:
            self._expired = True
            self._preserved.clear()

    def advance(self, rows: list[tuple[bytes, bytes]], last: bool) -> list[tuple[bytes, bytes]]:
        """Return the snapshot's next rows: the current ``rows`` merged with preserved values."""
        if self._expired:
            raise SnapshotExpired(f"over {PRESERVED_BYTES_MAX} bytes were overwritten meanwhile: take a new snapshot")
        high, keys, passed = None if last else rows[-1][0], self._preserved_keys, []
        while keys and (high is None or keys[0] <= high):
            passed.append(heappop(keys))
        if passed:
            merged: dict[bytes, bytes | None] = dict(rows)
            for key in passed:
                old = self._preserved.pop(key, None)  # another thread may have closed the snapshot
                merged[key] = old
                self.preserved_bytes -= len(key) + len(old or b"") + ENTRY_OVERHEAD_BYTES
            rows = [(key, value) for key, value in sorted(merged.items()) if value is not None]
        self.cursor = high
        self._finished = high is None
        return rows
