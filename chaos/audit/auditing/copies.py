"""Plays an audit's experiments on several private copies side by side, as far as the machine and the time allow."""

from __future__ import annotations

import math
import re
import threading
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager, ExitStack
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from blackstart._shared import timekeeping
from blackstart.errors import Interrupted
from chaos.audit.auditing.auditor import Auditor
from chaos.audit.auditing.scheduler import Turns
from chaos.audit.copy.sandbox import Sandbox
from chaos.audit.planning.playbooks import duration_s
from chaos.audit.planning.series import Experiment
from chaos.audit.playing.runner import Runner
from chaos.engine.stop import StopRequest, following, signals
from reports.rundir.clock import boot_s

COPIES_MAX = 4
EXPERIMENTS_A_COPY = 3
"""With fewer, starting another copy takes longer than it saves."""
USABLE_SHARE = 0.8
STARTING_CORES = 0.25
"""What a copy needs on average beyond its steady load, for starting services and game days."""
LOOK_S = 0.1


def copies_for(experiments: int, cores: float, memory_bytes: int, free_cores: int, free_bytes: int) -> int:
    """How many copies fit, if the one that runs takes ``cores`` under load, and ``memory_bytes``."""
    by_processors = int(USABLE_SHARE * free_cores / (cores + STARTING_CORES))
    # Twice, since a service may need far more while it starts or works off a backlog.
    by_memory = 1 + free_bytes // (2 * max(memory_bytes, 1))
    return max(1, min(COPIES_MAX, by_processors, by_memory, experiments // EXPERIMENTS_A_COPY))


def available_bytes() -> int:
    found = re.search(r"MemAvailable: +(\d+) kB", Path("/proc/meminfo").read_text())
    return int(found[1]) << 10 if found else 0


class Queue:
    """The queue of an audit's experiments that no private copy has begun yet.

    After the first, it gives out only those that end by ``deadline``.
    """

    def __init__(
        self, experiments: Sequence[Experiment], estimate_s: Callable[[Experiment], float], deadline: float
    ) -> None:
        self.left = list(experiments)
        self.total = len(experiments)
        self._estimate_s = estimate_s
        self.deadline = deadline
        self._lock = threading.Lock()
        self._began = boot_s()
        self._taken_s: list[float] = []
        """The estimates of those that have begun."""

    def take(self) -> Experiment | None:
        with self._lock:
            if not self.has_work():
                return None
            self._taken_s.append(self._estimate_s(self.left[0]))
            return self.left.pop(0)

    def has_work(self) -> bool:
        left = list(self.left)
        if len(left) in (0, self.total):
            return bool(left)
        return boot_s() + self._estimate_s(left[0]) <= self.deadline

    def left_s(self, copies: int) -> float:
        """About how long the rest takes, at the pace so far: replays and slow starts are in no estimate."""
        now = boot_s()
        estimated_s = sum(map(self._estimate_s, list(self.left)))
        earlier_s = sum(self._taken_s[:-1])
        pace = max(1 / copies, (now - self._began) / earlier_s if earlier_s else 0.0)
        return min(pace * estimated_s, self.deadline - now)


def queue_of(experiments: Sequence[Experiment], runner: Runner, deadline: float = math.inf) -> Queue:
    return Queue(experiments, lambda experiment: duration_s(experiment, runner.layout, runner.timeout_s), deadline)


@dataclass
class Copies:
    """Plays a queue of experiments on several private copies side by side.

    ``first`` has been discovered. Each other copy is made by ``new_copy``, and has a thread of its own.
    """

    first: Runner
    queue: Queue
    new_copy: Callable[[StopRequest], AbstractContextManager[Sandbox]]
    new_auditor: Callable[[Runner, Turns], Auditor]
    announce: Callable[[Experiment], None]

    def __post_init__(self) -> None:
        self.used = 1
        self._turns = Turns(self.queue.deadline)
        self._stop = self.first.sandbox.stop
        self._errors: list[BaseException] = []
        self._starting: set[StopRequest] = set()

    def play(self, copies: int) -> None:
        """Play the queue. Raises the first error of any copy, after all have ended."""
        self._turns.are_shared = copies > 1
        with signals(self._stop, at_once=True):
            threads = [timekeeping.start(partial(self._guarded, self._on_first), "copy-1")]
            for number in range(2, copies + 1):
                threads.append(timekeeping.start(partial(self._guarded, self._on_another), f"copy-{number}"))
            while any(thread.is_alive() for thread in threads):
                timekeeping.sleep(LOOK_S)
                if not self.queue.has_work():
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

    def _on_first(self) -> None:
        self._work(self.first)

    def _on_another(self) -> None:
        stop = StopRequest()
        self._starting.add(stop)
        with following(self._stop, stop), ExitStack() as copy:
            try:
                with self._turns.take():
                    runner = Runner(copy.enter_context(self.new_copy(stop)), self.first.directory, self.first.timeout_s)
                    runner.layout = self.first.layout
                    runner.restart()
            except Exception as error:  # such as a lack of loop devices or networks, which one copy may not meet
                if not stop.requested:
                    self.first.sandbox.say(f"going on with one copy less: {error}")
                return
            finally:
                self._starting.discard(stop)
            with self._turns.result:
                self.used += 1
            self._work(runner)

    def _work(self, runner: Runner) -> None:
        auditor = self.new_auditor(runner, self._turns)
        while self.queue.has_work() and not self._stop.requested:
            # First, so that another copy can take the experiment meanwhile.
            auditor.repair()
            if (experiment := self.queue.take()) is not None:
                self.announce(experiment)
                auditor.examine(experiment)
