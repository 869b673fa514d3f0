"""Serialises the work on one B-tree, except that reads need not wait for checkpoints and scrubs."""

from __future__ import annotations

import asyncio


class TreeLock:
    """Whoever changes or replaces the B-tree holds the whole lock. Others take one of its two parts."""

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
