"""Locks that serialise the work on the files of one group."""

from __future__ import annotations

import asyncio
from weakref import WeakValueDictionary


class TreeLock:
    """Whoever changes or replaces the B-tree holds the whole lock. Others take one of its two parts, so that reads need
    not wait for checkpoints and scrubs."""

    __slots__ = ("maintenance", "reads")

    def __init__(self) -> None:
        self.maintenance = asyncio.Lock()
        self.reads = asyncio.Lock()

    async def __aenter__(self) -> None:
        await self.maintenance.acquire()  # first, or a writer that waits for a checkpoint would hold up reads
        try:
            await self.reads.acquire()
        except asyncio.CancelledError:
            self.maintenance.release()
            raise

    async def __aexit__(self, *error: object) -> None:
        self.reads.release()
        self.maintenance.release()


class GroupLocks:
    """A lock for each group, whether or not it has a replica here. It exists only while it is held or awaited."""

    def __init__(self) -> None:
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()

    def of(self, group: str) -> asyncio.Lock:
        return self._locks.setdefault(group, asyncio.Lock())
