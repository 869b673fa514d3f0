"""The clock that all times of a run directory are on: the boot clock of the controller's machine.

A program on another machine is told in its environment how far that machine's clock is ahead (its offset), and
subtracts it. The offset is known only within an error, which grows as the two clocks drift. Histories record both, and
their reader widens each operation by the error, so that no checker sees an order where there may have been none.

An embedded cluster has a clock of its own, which stands still while its process gets no CPU. Programs beside it are
told a file in which the controller keeps that time (:class:`SharedClock`).
"""

from __future__ import annotations

import mmap
import os
import struct
import time
from pathlib import Path
from typing import Final, NamedTuple

from blackstart._shared import timekeeping

DRIFT_PPM: Final = 200
"""Assumed maximum drift between two machines' clocks: ordinary crystals are within 100 ppm each."""

VARIABLE: Final = "BLACKSTART_CLOCK_OFFSET"
SHARED_VARIABLE: Final = "BLACKSTART_CLOCK_FILE"


class Offset(NamedTuple):
    """How far a machine's boot clock was ahead of the controller's at ``measured_ns``, give or take ``error_ns``."""

    measured_ns: int
    ahead_ns: int
    error_ns: int
    drift_ppm: int = DRIFT_PPM

    def error_at(self, t_ns: int) -> int:
        """By how much a time that was corrected with this offset may be wrong."""
        return self.error_ns + abs(t_ns - self.measured_ns) * self.drift_ppm // 1_000_000


class SharedClock:
    """A time in a file that one process sets and others read, as one word of mapped memory."""

    def __init__(self, path: Path) -> None:
        with path.open("ab+") as file:
            file.truncate(struct.calcsize("q"))
            self._word = memoryview(mmap.mmap(file.fileno(), 0)).cast("q")

    def set(self, now_ns: int) -> None:
        self._word[0] = now_ns

    def now_ns(self) -> int:
        return self._word[0]


HERE: Final = Offset(*map(int, os.environ[VARIABLE].split(","))) if os.environ.get(VARIABLE) else None
"""This machine's offset; None on the controller's own."""

_AHEAD_NS: Final = HERE.ahead_ns if HERE else 0
_SHARED: Final = SharedClock(Path(os.environ[SHARED_VARIABLE])) if os.environ.get(SHARED_VARIABLE) else None


def boot_ns() -> int:
    """Nanoseconds on the controller's boot clock."""
    if _SHARED is not None:
        return _SHARED.now_ns()
    return timekeeping.keeper.boot_ns() - _AHEAD_NS


def boot_s() -> float:
    """Seconds on the controller's boot clock."""
    return boot_ns() / 1e9


def wait_out_error() -> None:
    """Sleep for twice the clock error, so that checkers can order operations before and after this call across
    machines. Twice, because a timestamp may be off by the error, and its interval is then widened by it."""
    if HERE:
        time.sleep(2 * HERE.error_at(boot_ns()) / 1e9)
