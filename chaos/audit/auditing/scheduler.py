"""Schedules an audit's private copies: side by side as a rule, and alone for a play whose timing is in doubt."""

from __future__ import annotations

import math
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from enum import Enum, auto
from functools import partial

from blackstart._shared import timekeeping
from reports.rundir.clock import boot_s


class Quiet(Enum):
    """For how much of its turn a private copy needs the machine to itself."""

    NEVER = auto()
    UNDER_LOAD = auto()
    """Others may go on waiting meanwhile, and begin once it only waits."""
    THROUGHOUT = auto()
    """Also while it waits for its workers. Those of another copy that waits may still be busy."""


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
        self._playing: set[object] = set()
        self._busy: set[object] = set()
        self._wanting_quiet: set[object] = set()

    def has_time(self) -> bool:
        """Whether the user's budget allows another play."""
        return boot_s() < self._deadline

    @contextmanager
    def take(self, quiet: Quiet = Quiet.NEVER) -> Iterator[Callable[[bool], None]]:
        """Yields a function by which the copy says whether it needs the processors, as it does at first."""
        turn = object()
        with self._changed:
            if quiet is Quiet.NEVER:
                self._changed.wait_for(lambda: not self._wanting_quiet and len(self._busy) < self._busy_max)
            else:
                self._wanting_quiet.add(turn)
                others = self._busy if quiet is Quiet.UNDER_LOAD else self._playing
                self._changed.wait_for(lambda: not others)
            self._playing.add(turn)
            self._busy.add(turn)
        try:
            yield _ignore if quiet is Quiet.THROUGHOUT else partial(self._set_busy, turn)
        finally:
            with self._changed:
                self._playing.remove(turn)
                self._set_busy(turn, is_busy=False)

    def _set_busy(self, turn: object, is_busy: bool) -> None:
        with self._changed:
            if is_busy:
                self._changed.wait_for(lambda: self._wanting_quiet.isdisjoint(self._busy))
                self._busy.add(turn)
            else:
                self._busy.discard(turn)
                self._wanting_quiet.discard(turn)
                self._changed.notify_all()


def _ignore(is_busy: bool) -> None:
    pass
