"""Schedules an audit's private copies: side by side as a rule, and alone for a play whose timing is in doubt."""

from __future__ import annotations

import math
import threading
from collections.abc import Iterator
from contextlib import contextmanager

from blackstart._shared import timekeeping
from reports.rundir.clock import boot_s


class Turns:
    """A readers-writer lock that lets an audit's private copies play side by side, or one of them alone.

    A copy that waits to be alone goes before those that come later.
    """

    def __init__(self, deadline: float = math.inf) -> None:
        self._deadline = deadline
        self.are_shared = False
        """Whether there are other copies at all."""
        self.result = threading.RLock()
        """Held while the audit's result is read or changed."""
        self._changed = timekeeping.condition()
        self._playing = 0
        self._wanting_quiet = 0

    def has_time(self) -> bool:
        """Whether the user's budget allows another play."""
        return boot_s() < self._deadline

    @contextmanager
    def take(self, *, alone: bool = False) -> Iterator[None]:
        with self._changed:
            if alone:
                self._wanting_quiet += 1
                self._changed.wait_for(lambda: not self._playing)
            else:
                self._changed.wait_for(lambda: not self._wanting_quiet)
            self._playing += 1
        try:
            yield
        finally:
            with self._changed:
                self._playing -= 1
                if alone:
                    self._wanting_quiet -= 1
                self._changed.notify_all()
