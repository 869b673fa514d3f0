"""Independent parts of one pass of the control loop run concurrently, so that their timeouts do not add up."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from math import ceil
from typing import TypeVar

AT_ONCE = 8
PORTION = 32

T = TypeVar("T")


def portion(items: Sequence[T], turn: int) -> list[T]:
    """A bounded part of a backlog for one pass: the first items, so that some finish soon, and others in rotation, so
    that none waits for those that are stuck."""
    rest = items[PORTION:]
    start = turn % ceil(len(rest) / PORTION) * PORTION if rest else 0
    return [*items[:PORTION], *rest[start : start + PORTION]]


async def concurrently(items: Sequence[T], work: Callable[[T], Awaitable[object]]) -> None:
    """Raises the first failure only when all work has ended: none may outlive the pass."""
    left = iter(items)

    async def worker() -> None:
        for item in left:
            await work(item)

    if len(items) < 2:
        await worker()
        return
    for failure in await asyncio.gather(*(worker() for _ in items[:AT_ONCE]), return_exceptions=True):
        if failure is not None:
            raise failure
