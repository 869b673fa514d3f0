"""The real-time clock and scheduler, for systems that are not simulated."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial

from blackstart._shared import timekeeping
from chaos.engine.stop import Stopped, StopRequest
from chaos.engine.system import RunLog, Work
from reports.rundir import RunDir
from reports.rundir.clock import boot_s

LOOK_S = 0.5


class RealClock:
    """The real-time clock of a run, based on the host's boot clock. A stop request interrupts its sleeps."""

    def __init__(self, stop: StopRequest) -> None:
        self._stop = stop
        self._start_s = boot_s()

    def begin(self, run: RunDir) -> tuple[RunDir, RunLog]:
        self._start_s = run.start_boot_s
        return run, run.event_log()

    def now(self) -> float:
        return boot_s() - self._start_s

    def sleep(self, seconds: float) -> None:
        self._stop.sleep(seconds)

    def pause(self, seconds: float) -> None:
        if self._stop.hurry.wait(seconds):
            raise Stopped("a second Ctrl-C")


class Threads:
    """A real-time scheduler that runs each playbook action in its own, mostly idle, thread."""

    def __init__(self, clock: RealClock, stop: StopRequest) -> None:
        self._clock = clock
        self._stop = stop

    def carry_out(self, works: Sequence[Work]) -> None:
        threads = [timekeeping.start(partial(self._follow, work), "action") for work in works]
        for thread in threads:
            thread.join()

    def _follow(self, work: Work) -> None:
        for moment in work:
            if self._stop.wait(moment - self._clock.now()):
                return

    def keep_looking(self, look: Callable[[], None]) -> Callable[[], None]:
        closing = timekeeping.event()

        def run() -> None:
            while not closing.wait(LOOK_S):
                try:
                    look()
                except Exception as error:
                    self._stop.request("error", f"the monitor failed: {type(error).__name__}: {error}")
                    return

        def close() -> None:
            closing.set()
            thread.join(5.0)

        thread = timekeeping.start(run, "monitor")
        return close
