"""Reading all items of a replica as of one position while writes go on.

An exclusive SQLite connection has no second reader, so the snapshot is logical: before a write overwrites a key that
the reader has not passed, the replica hands the old value to the snapshot (copy on write), and reading merges the two.
Old values beyond a limit move to a scratch B-tree, so that only the disk limits what may be written meanwhile.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from heapq import heappop, heappush
from types import TracebackType
from typing import Protocol

from cluster.store.page_vfs import ImageDamaged
from cluster.world import DiskFailed

ROWS_PER_READ = 512
BYTES_PER_READ = 256 * 1024
ENTRY_OVERHEAD_BYTES = 200
ABSENT, PRESENT = b"-", b"+"
"""The first byte of an old value in the scratch B-tree."""

Row = tuple[bytes, bytes]


class SnapshotExpired(Exception):
    """The disk could not keep the old values, or the B-tree was replaced or destroyed; take a new snapshot."""


class Scratch(Protocol):
    """What a snapshot needs of a :class:`~cluster.store.btree.Tree`."""

    def get_many(self, keys: Iterable[bytes], /) -> list[bytes | None]: ...

    def fill(self, position: int, writes: Iterable[Row], /) -> None: ...

    def read_range(
        self, start: bytes, end: bytes, reverse: bool, rows_max: int, bytes_max: int, /
    ) -> tuple[list[Row], bool]: ...


class TreeView:
    """Reads a B-tree snapshot in key order, at one log position. A context manager, created by ``Tree.snapshot``."""

    def __init__(
        self,
        position: int,
        fetch: Callable[[TreeView, int], list[Row]],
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
        self._scratch: Scratch | None = None
        self.in_memory_bytes = 0
        """Of the old values."""
        self._spilled_bytes = 0
        self.written_bytes = 0
        """Written to the B-tree since the snapshot's position."""
        self._failure = ""
        self._finished = False

    def read(self, limit: int = ROWS_PER_READ) -> list[Row]:
        """The next items, at most about ``limit``; an empty list at the end. Blocks: call it in ``offload``.

        Raises :class:`SnapshotExpired`, and what reading the replica raises.
        """
        while not self._finished:
            rows = self._fetch(self, limit)
            if rows:
                return rows
        return []

    @property
    def preserved_bytes(self) -> int:
        """Of the old values, in memory and on disk."""
        return self.in_memory_bytes + self._spilled_bytes

    @property
    def backlog_bytes(self) -> int:
        """What the snapshot costs so far: old rows, or else the log that its receiver will need."""
        return max(self.preserved_bytes, self.written_bytes)

    def close(self) -> None:
        """Close the snapshot, so that writers stop preserving old values for it. May be called twice."""
        self._finished = True
        self._closed(self)  # first, since a reader or a writer may be using the old values
        self._forget_preserved()

    def __enter__(self) -> TreeView:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        self.close()

    # --- for the replica, under its lock ---

    def wants(self, key: bytes) -> bool:
        """Whether the snapshot may need the old value of ``key`` before a write: it is not read yet, nor in memory."""
        if self._finished or self._failure:
            return False
        return (self.cursor is None or key > self.cursor) and key not in self._preserved

    def preserve(self, key: bytes, old: bytes | None) -> None:
        """Keep the value (None: absent) that ``key`` has before a write."""
        self._preserved[key] = old
        heappush(self._preserved_keys, key)
        self.in_memory_bytes += _weight(key, old)

    def spill(self, make_scratch: Callable[[], Scratch]) -> None:
        """Move the old values to disk. Trouble with the scratch B-tree ends the snapshot, and not the replica."""
        preserved = self._preserved  # another thread may close the snapshot meanwhile
        keys = sorted(preserved)
        try:
            if self._scratch is None:
                self._scratch = make_scratch()
            # A value that is there already is the older one.
            new = [key for key, there in zip(keys, self._scratch.get_many(keys), strict=True) if there is None]
            self._scratch.fill(0, [(key, _encode(preserved[key])) for key in new])
            self._spilled_bytes += sum(_weight(key, preserved[key]) for key in new)
        except (ImageDamaged, DiskFailed) as error:
            self.expire(str(error))
        self._forget_preserved()

    def expire(self, why: str) -> None:
        """Keep no more old values. The next read raises :class:`SnapshotExpired`."""
        self._failure = f"the rows that were overwritten meanwhile could not be kept: {why}"
        self._forget_preserved()

    def _forget_preserved(self) -> None:
        self._preserved, self._preserved_keys, self.in_memory_bytes = {}, [], 0

    def advance(self, rows: list[Row], last: bool, limit: int) -> list[Row]:
        """Return the snapshot's next rows: the current ``rows`` merged with old values."""
        if self._failure:
            raise SnapshotExpired(self._failure)
        high = None if last else rows[-1][0]
        spilled, are_all = self._read_spilled(high, limit)
        if not are_all:
            high = spilled[-1][0]
            rows = [row for row in rows if row[0] <= high]
        old = self._take_preserved(high)
        old.update((key, _decode(value)) for key, value in spilled)
        if old:
            merged = dict(rows) | old
            rows = [(key, value) for key, value in sorted(merged.items()) if value is not None]
        self.cursor = high
        self._finished = high is None
        return rows

    def _read_spilled(self, high: bytes | None, limit: int) -> tuple[list[Row], bool]:
        """The next old values on disk up to the key ``high``, and whether they are all."""
        if self._scratch is None:
            return [], True
        start = b"" if self.cursor is None else self.cursor + b"\0"
        end = b"" if high is None else high + b"\0"
        try:
            return self._scratch.read_range(start, end, False, limit, BYTES_PER_READ)
        except (ImageDamaged, DiskFailed) as error:
            raise SnapshotExpired(f"the rows that were overwritten meanwhile cannot be read: {error}") from error

    def _take_preserved(self, high: bytes | None) -> dict[bytes, bytes | None]:
        taken, keys = {}, self._preserved_keys
        while keys and (high is None or keys[0] <= high):
            key = heappop(keys)
            taken[key] = self._preserved.pop(key)
            self.in_memory_bytes -= _weight(key, taken[key])
        return taken


def _weight(key: bytes, old: bytes | None) -> int:
    return len(key) + len(old or b"") + ENTRY_OVERHEAD_BYTES


def _encode(old: bytes | None) -> bytes:
    return ABSENT if old is None else PRESENT + old


def _decode(stored: bytes) -> bytes | None:
    return None if stored == ABSENT else stored[1:]
