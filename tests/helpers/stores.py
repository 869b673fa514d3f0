"""Logs and images on a disk in memory, whose power can be cut at any one change."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Coroutine
from random import Random
from typing import Any

from cluster.store.batch import HARD_STATE
from cluster.store.memory import MemoryDisk
from cluster.store.recovery import RecoveredLog
from cluster.store.wal import Wal
from cluster.world import DiskFailed


def runs_within(disk: MemoryDisk, steps: int, action: Callable[[], object]) -> bool:
    """Run ``action``, cutting the disk off after ``steps`` write operations; True if it finished."""
    count = 0
    check = disk.check

    def counting(life: int, *, writing: bool, growing: bool = False) -> None:
        nonlocal count
        if writing:
            count += 1
            if count > steps:
                raise DiskFailed("the power is gone")
        check(life, writing=writing, growing=growing)

    disk.check = counting  # type: ignore[method-assign]
    try:
        action()
    except DiskFailed:
        return False
    finally:
        disk.check = check  # type: ignore[method-assign]
    return True


STORE = 0x1234


class Node:
    """A disk and the incarnations of a log on it."""

    def __init__(self, sync_time: Callable[[], Awaitable[None]] | None = None, segment_bytes: int = 1 << 26) -> None:
        self.disk = MemoryDisk(sync_time=sync_time)
        self.incarnation = 0
        self.segment_bytes = segment_bytes

    def open(self) -> tuple[Wal, RecoveredLog]:
        self.incarnation += 1
        return Wal.open(
            self.disk.log,
            store_id=STORE,
            incarnation=self.incarnation,
            fresh=self.incarnation == 1,
            segment_bytes=self.segment_bytes,
        )


async def restate(wal: Wal, *groups: str) -> int:
    """State the groups anew, and delete the segments before that. Returns their number."""
    for group in groups:
        wal.restate(group, [(HARD_STATE, f"all of {group}".encode())])
    superseded = await wal.superseded(groups)
    await wal.retire(superseded)
    return len(superseded)


def run(main: Coroutine[Any, Any, Any]) -> Any:
    return asyncio.run(asyncio.wait_for(main, 20))


def bodies(recovery: RecoveredLog) -> list[bytes | None]:
    return [record.body for record in recovery.records]


def items(count: int, size: int = 900, seed: int = 1) -> list[tuple[bytes, bytes]]:
    rng = Random(seed)
    return sorted((rng.randbytes(24), rng.randbytes(size)) for _ in range(count))
