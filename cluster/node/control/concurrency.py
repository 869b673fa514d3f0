"""Independent parts of one pass of the control loop run concurrently, so that their timeouts do not add up.

A part whose commit is refused as a conflict ends there, and holds up no other part. The change that it lost against
has woken the loop, whose next pass looks at that part again.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Sequence
from contextlib import suppress
from math import ceil
from typing import TypeVar

from cluster.node.control.catalog import Conflict

AT_ONCE = 8
PORTION = 32

T = TypeVar("T")


def portion(items: Sequence[T], turn: int) -> list[T]:
    """A bounded part of a backlog for one pass: the first items, so that some finish soon, and others in rotation, so
    that none waits for those that are stuck."""
    rest = items[PORTION:]
    start = turn % ceil(len(rest) / PORTION) * PORTION if rest else 0
    return [*items[:PORTION], *rest[start : start + PORTION]]


async def in_turn(items: Iterable[T], work: Callable[[T], Awaitable[object]]) -> None:
    """Work on one item after the other."""
    for item in items:
        with suppress(Conflict):
            await work(item)


async def concurrently(items: Sequence[T], work: Callable[[T], Awaitable[object]], at_once: int = AT_ONCE) -> None:
    """Raises the first failure only when all work has ended: none may outlive the pass."""
    left = iter(items)
    if len(items) < 2:
        await in_turn(left, work)
        return
    for failure in await asyncio.gather(*(in_turn(left, work) for _ in items[:at_once]), return_exceptions=True):
        if failure is not None:
            raise failure
