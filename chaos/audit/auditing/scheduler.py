"""Schedules an audit's private copies: side by side as a rule, and alone for a play whose timing is in doubt."""

from __future__ import annotations

import math
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial

from blackstart._shared import timekeeping
from reports.rundir.clock import boot_s


class Turns:
    """A readers-writer lock that lets an audit's private copies play side by side, or one of them alone.

    A copy that waits to be alone goes before those that come later. A turn begins only while fewer than ``busy_max``
    copies need the processors.
    """

    def __init__(self, deadline: float = math.inf, busy_max: float = math.inf) -> None:
        self._deadline = deadline
        self._busy_max = busy_max
        self.are_shared = False
        """Whether there are other copies at all."""
        self.result = threading.RLock()
        """Held while the audit's result is read or changed."""
        self._changed = timekeeping.condition()
        self._is_busy: dict[object, bool] = {}
        """For each turn that has begun."""
        self._wanting_quiet = 0

    def has_time(self) -> bool:
        """Whether the user's budget allows another play."""
        return boot_s() < self._deadline

    @contextmanager
    def take(self, *, alone: bool = False) -> Iterator[Callable[[bool], None]]:
        """Yields a function by which the copy says whether it needs the processors, as it does at first."""
        turn = object()
        with self._changed:
            if alone:
                self._wanting_quiet += 1
                self._changed.wait_for(lambda: not self._is_busy)
            else:
                self._changed.wait_for(self._has_room)
            self._is_busy[turn] = True
        try:
            yield partial(self._set_busy, turn)
        finally:
            with self._changed:
                del self._is_busy[turn]
                if alone:
                    self._wanting_quiet -= 1
                self._changed.notify_all()

    def _has_room(self) -> bool:
        return not self._wanting_quiet and sum(self._is_busy.values()) < self._busy_max

    def _set_busy(self, turn: object, is_busy: bool) -> None:
        with self._changed:
            self._is_busy[turn] = is_busy
            self._changed.notify_all()
