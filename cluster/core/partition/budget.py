"""Divides a node's memory among its replicas."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from math import inf
from typing import Final

CACHE_SHARE: Final = 1 / 8
LOG_SHARE: Final = 1 / 16
PAGE_SHARE: Final = 1 / 8
"""Of the node's budget: for row caches, the newest log, and SQLite's caches. Log replicas have as much log again."""
BACKLOG_SHARE: Final = 1 / 8
"""For sealed memtables that wait for their B-trees. Beyond it, the replicas with the most take no more writes."""
UNCHECKPOINTED_SHARE: Final = 1 / 16
"""Log stays in memory until a checkpoint, so this much written to B-trees starts one ahead of its time."""
TAIL_SHARE: Final = 1 / 4
"""The size of the tails of all logs together. They are on disk, and take none of the budget."""


def fair_limit(sizes: Iterable[int], budget: float) -> float:
    """The highest limit on each size that keeps their sum within the budget (max-min fairness); infinite if it fits."""
    left = sorted(sizes, reverse=True)
    while left and left[-1] * len(left) <= budget:
        budget -= left.pop()
    return budget / len(left) if left else inf


def tail_limits(sizes: Sequence[int], recent: Sequence[int], budget: float) -> list[float]:
    """A limit for each log's tail. Half of the budget is divided fairly, and half by the bytes written recently.
    Otherwise the old entries of many idle logs would leave a busy one too short for a follower that pauses."""
    fair, written = fair_limit(sizes, budget / 2), max(1, sum(recent))
    return [fair + budget / 2 * size / written for size in recent]
