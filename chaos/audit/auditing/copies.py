"""Shares work out among several private copies side by side, as far as the machine allows."""

from __future__ import annotations

import re
from collections.abc import Callable
from contextlib import AbstractContextManager, ExitStack
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import NamedTuple

from blackstart._shared import timekeeping
from blackstart.errors import Interrupted
from chaos.audit.auditing.scheduler import Turns
from chaos.audit.copy.sandbox import Sandbox
from chaos.audit.playing.runner import Runner
from chaos.engine.stop import StopRequest, following, signals

BUSY_MAX, COPIES_MAX = 4, 8
BUSY_S = 25.0
"""For about so long a play needs the processors."""
EXPERIMENTS_A_COPY = 3
"""With fewer, starting another copy takes longer than it saves."""
USABLE_SHARE, LOADED_SHARE = 0.9, 0.75
STARTING_CORES = 0.25
"""What a copy needs on average beyond its steady load, for starting services and game days."""
LOOK_S = 0.1

NewCopy = Callable[[StopRequest], AbstractContextManager[Sandbox]]


class Fit(NamedTuple):
    """How many private copies a machine has room for, and how many of them may need its processors at once."""

    copies: int
    busy: int

    def for_only(self, experiments: int) -> Fit:
        return self._replace(copies=max(1, min(self.copies, experiments // EXPERIMENTS_A_COPY)))


def fit_of(cores: float, memory_bytes: int, free_cores: int, free_bytes: int, within_s: float) -> Fit:
    """The copy that runs takes ``cores`` under load, and ``memory_bytes``. Its journeys may wait for ``within_s``."""
    # A start that lacks processors only takes longer, but a load that lacks them is slow, which may be a finding.
    by_starts = round(USABLE_SHARE * free_cores / (cores + STARTING_CORES))
    by_loads = int(LOADED_SHARE * free_cores / max(cores, 0.01))
    busy = max(1, min(BUSY_MAX, by_starts, by_loads))
    with_those_that_wait = round(busy * (1 + within_s / BUSY_S))
    # Twice, since a service may need far more while it starts or works off a backlog.
    by_memory = 1 + free_bytes // (2 * max(memory_bytes, 1))
    copies = min(COPIES_MAX, with_those_that_wait, by_memory)
    return Fit(copies, min(busy, copies))


def available_bytes() -> int:
    found = re.search(r"MemAvailable: +(\d+) kB", Path("/proc/meminfo").read_text())
    return int(found[1]) << 10 if found else 0


@dataclass
class Copies:
    """Lets several private copies work side by side, each in a thread of its own.

    ``first`` has been discovered. Each other copy is made by ``new_copy``. On each, ``work`` is called once, and takes
    what there is to do; a copy that is still starting when ``has_work`` turns false is given up.
    """

    first: Runner
    new_copy: NewCopy
    turns: Turns
    work: Callable[[Runner], None]
    has_work: Callable[[], bool]

    def __post_init__(self) -> None:
        self.used = 1
        self._stop = self.first.sandbox.stop
        self._errors: list[BaseException] = []
        self._starting: set[StopRequest] = set()

    def play(self, copies: int) -> None:
        """Raises the first error of any copy, after all have ended."""
        self.turns.are_shared = copies > 1
        with signals(self._stop, at_once=True):
            threads = [timekeeping.start(partial(self._guarded, partial(self.work, self.first)), "copy-1")]
            for number in range(2, copies + 1):
                threads.append(timekeeping.start(partial(self._guarded, self._on_another), f"copy-{number}"))
            while any(thread.is_alive() for thread in threads):
                timekeeping.sleep(LOOK_S)
                if not self.has_work():
                    for stop in list(self._starting):
                        stop.request("aborted", "it is not needed any more")
        if self._errors:
            raise self._errors[0]
        if self._stop.requested:
            raise Interrupted(self._stop.reason)

    def _guarded(self, work: Callable[[], None]) -> None:
        try:
            work()
        except BaseException as error:
            self._errors.append(error)
            self._stop.request("interrupted", str(error))

    def _on_another(self) -> None:
        stop = StopRequest()
        self._starting.add(stop)
        with following(self._stop, stop), ExitStack() as copy:
            try:
                with self.turns.take():
                    runner = self.first.on_another(copy.enter_context(self.new_copy(stop)))
                    runner.restart()
            except Exception as error:  # such as a lack of loop devices or networks, which one copy may not meet
                if not stop.requested:
                    self.first.sandbox.say(f"going on with one copy less: {error}")
                return
            finally:
                self._starting.discard(stop)
            with self.turns.result:
                self.used += 1
            self.work(runner)
