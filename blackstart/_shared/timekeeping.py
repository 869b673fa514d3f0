"""The interface through which a game day's controller and load tell the time, wait, and do several things at once.

These belong together: on a virtual clock, time passes only while every task waits. The machine's clock and threads are
used unless :func:`kept_by` names another :class:`Timekeeper`.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from typing import Final, Protocol, TypeVar

BOOT_CLOCK: Final[int] = getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC)
"""It never steps, runs while the machine sleeps, and all containers of a machine share it. Only Linux has it."""
WORKERS: Final = 16

Item = TypeVar("Item")
Result = TypeVar("Result")


class Task(Protocol):
    """Work that runs beside its caller, as a thread does."""

    def join(self, timeout: float | None = None) -> None: ...

    def is_alive(self) -> bool: ...


class Timekeeper:
    """The machine's clocks and threads. A subclass with a virtual clock overrides every method."""

    def boot_ns(self) -> int:
        return time.clock_gettime_ns(BOOT_CLOCK)

    def wall_s(self) -> float:
        return time.time()

    def sleep(self, seconds: float) -> None:
        time.sleep(seconds)

    def start(self, work: Callable[[], object], name: str) -> Task:
        thread = threading.Thread(target=work, name=name, daemon=True)
        thread.start()
        return thread

    def map(self, function: Callable[[Item], Result], items: Iterable[Item], workers: int) -> Iterator[Result]:
        with ThreadPoolExecutor(workers) as pool:
            yield from pool.map(function, items)

    def event(self) -> threading.Event:
        return threading.Event()

    def lock(self) -> threading.Lock:
        return threading.Lock()

    def condition(self) -> threading.Condition:
        return threading.Condition()


keeper = Timekeeper()


@contextmanager
def kept_by(other: Timekeeper) -> Iterator[None]:
    """Within the block, this process goes by another clock."""
    global keeper
    before, keeper = keeper, other
    try:
        yield
    finally:
        keeper = before


def wall_s() -> float:
    """Seconds since 1970."""
    return keeper.wall_s()


def sleep(seconds: float) -> None:
    keeper.sleep(seconds)


def start(work: Callable[[], object], name: str) -> Task:
    """Run a function in the background. The process does not wait for it at its end."""
    return keeper.start(work, name)


def at_once(function: Callable[[Item], Result], items: Iterable[Item], workers: int = WORKERS) -> Iterator[Result]:
    """Apply a function to several items concurrently, and yield the results in the order of the items."""
    return keeper.map(function, items, workers)


def event() -> threading.Event:
    return keeper.event()


def lock() -> threading.Lock:
    """A lock whose holder may wait. One that only guards a data structure can be that of :mod:`threading`."""
    return keeper.lock()


def condition() -> threading.Condition:
    return keeper.condition()
