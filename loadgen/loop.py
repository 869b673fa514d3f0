"""Runs the threads of simulated users for a load or a canary: each takes a due operation, and performs one at a time.

Every load and canary that runs in threads uses this loop.

Arrivals are an open model. Each lane has its own arrivals and users, so that one that hangs starves no other.
"""

from __future__ import annotations

import signal
import threading
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass
from functools import partial

from blackstart._shared import timekeeping
from loadgen.arrivals import Arrivals
from reports.rundir.clock import boot_s

TICK_S = 0.1

Step = Callable[[float, int], None]
"""``step(due_s, skipped)`` performs and records the arrival that was due at a time of the boot clock. ``skipped``
arrivals of its lane had expired before it."""


@dataclass
class Lane:
    """The scheduled operations (arrivals) for one destination of a load, and the simulated users who perform them."""

    arrivals: Arrivals
    user: Callable[[], AbstractContextManager[Step]]
    """Makes a user, who keeps its connection from one step to the next."""
    users_min: int
    users_max: int
    """Beyond :attr:`users_min`, a user is added whenever all are busy."""
    on_skip: Callable[[int], None] = lambda count: None
    """Is told at once of arrivals that expired because no user was free."""


class Loop:
    """Performs the scheduled operations of a load's lanes in threads of simulated users, until ``stopping`` is set.

    Their arrival times count from ``began_s`` on the boot clock.
    """

    def __init__(self, lanes: Sequence[Lane], began_s: float, stopping: threading.Event) -> None:
        self._lanes = lanes
        self._began_s = began_s
        self._stopping = stopping
        self._lock = threading.Lock()
        self._threads: list[timekeeping.Task] = []
        self._users = [0] * len(lanes)
        self._busy = [0] * len(lanes)
        self._failure: BaseException | None = None

    def run(self, tick: Callable[[], None] = lambda: None) -> None:
        """Call ``tick`` several times a second, and return once the steps in flight have ended.

        The first exception of any user stops all, and is raised: a step that left no record must not look like quiet.
        """
        try:
            with self._lock:
                for number, lane in enumerate(self._lanes):
                    for _ in range(lane.users_min):
                        self._add_user(number)
            while not self._stopping.wait(TICK_S):
                tick()
        finally:
            self._stopping.set()
            for thread in self._threads:  # it includes any that a user adds meanwhile
                thread.join()
        if self._failure is not None:
            raise self._failure

    def _add_user(self, number: int) -> None:
        self._users[number] += 1
        self._threads.append(timekeeping.start(partial(self._user, number), "user"))

    def _user(self, number: int) -> None:
        try:
            with self._lanes[number].user() as step:
                while self._take_arrival(number, step):
                    pass
        except BaseException as error:
            self._failure = self._failure or error
            self._stopping.set()

    def _take_arrival(self, number: int, step: Step) -> bool:
        """Wait for the lane's next arrival and perform it. False if the loop is stopping."""
        lane = self._lanes[number]
        with self._lock:
            now_s = boot_s() - self._began_s
            skipped = lane.arrivals.expire(now_s)
            due_s = lane.arrivals.take(now_s)
        lane.on_skip(skipped)
        if due_s is None or self._stopping.wait(max(0.0, due_s - now_s)):
            return False
        with self._lock:
            self._busy[number] += 1
            if self._busy[number] == self._users[number] < lane.users_max:
                self._add_user(number)
        step(self._began_s + due_s, skipped)
        with self._lock:
            self._busy[number] -= 1
        return True


def stop_on_sigterm(stopping: threading.Event) -> None:
    # Not set in the handler itself, which could interrupt wait() while that holds the event's lock.
    signal.signal(signal.SIGTERM, lambda *_: threading.Thread(target=stopping.set).start())
