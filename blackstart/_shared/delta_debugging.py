"""Delta debugging (Zeller and Hildebrandt, 2002), with which both explorers remove a schedule's needless actions."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TypeVar

T = TypeVar("T")


def remove_needless(current: Callable[[], Sequence[T]], keep: Callable[[list[T]], bool]) -> bool:
    """Try to do without ever shorter runs of actions. Returns whether any were removed.

    ``keep`` plays a candidate. If that still fails, it returns True, and ``current`` gives the candidate from then on.
    """
    size, has_removed = max(1, len(current()) // 2), False
    while size >= 1:
        at = 0
        while at < len(actions := current()):
            if keep([*actions[:at], *actions[at + size :]]):
                has_removed = True
            else:
                at += size
        size //= 2
    return has_removed
