"""Times the phases of a request: ``lookup``, ``connect``, ``tls``, ``first_byte`` and the rest of the ``answer``."""

from __future__ import annotations

import time
from collections.abc import Callable

Lap = Callable[[str], None]
"""Is called with the name of each phase that ends."""


class Stopwatch:
    """Times the phases of an HTTP request, each from the end of the one before.

    A phase that is repeated, as after a redirect, is added up.
    """

    def __init__(self) -> None:
        self.phases_ms: dict[str, float] = {}
        self._last = time.monotonic()

    def lap(self, phase: str) -> None:
        began, self._last = self._last, time.monotonic()
        self.phases_ms[phase] = round(self.phases_ms.get(phase, 0.0) + (self._last - began) * 1000, 2)


def untimed(phase: str) -> None:
    """For those who time only whole requests."""
