"""How long a thread waits for a core once it has work, as the kernel's scheduler counts it."""

from __future__ import annotations

import os
from typing import Final

SCHEDSTAT: Final = "/proc/thread-self/schedstat"
"""Nanoseconds on a core, nanoseconds waiting for one, and how often the thread got one."""
WINDOW_S: Final = 0.1


class CoreWait:
    """Measures how long the creating thread waits for a CPU core. Samples on demand, so an idle node pays nothing."""

    def __init__(self, path: str = SCHEDSTAT) -> None:
        try:
            self._file: int | None = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
        except OSError:  # not every kernel keeps count
            self._file = None
        self._asked_at = -WINDOW_S
        self._waited_ns = self._runs = 0
        self._mean_s = 0.0

    def mean_s(self, now: float) -> float:
        """The mean wait for a CPU core between the last two samples, which are at least ``WINDOW_S`` apart."""
        if self._file is not None and now >= self._asked_at + WINDOW_S:
            _, waited_ns, runs = map(int, os.pread(self._file, 128, 0).split())
            self._mean_s = (waited_ns - self._waited_ns) / max(1, runs - self._runs) / 1e9
            self._asked_at, self._waited_ns, self._runs = now, waited_ns, runs
        return self._mean_s

    def close(self) -> None:
        if self._file is not None:
            os.close(self._file)
            self._file = None
