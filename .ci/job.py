"""One running step: its processes, its log and its time limit."""

from __future__ import annotations

import contextlib
import os
import signal
import subprocess
import time
from pathlib import Path

from steps import Step

LOGS = ".ci/logs"
HANG_FACTOR = 3
COLD_CACHES_MINUTES = 10
"""A step hangs if it takes ``HANG_FACTOR`` times as long as expected, and this much more for downloads and images."""
CLEAN_UP_S = 90
"""How long an interrupted step may take to remove its containers before it is killed."""


class Job:
    def __init__(self, step: Step, root: Path, *, in_background: bool, is_replay: bool) -> None:
        self.step = step
        self.stopped_because = ""
        self.log = root / LOGS / f"{step.name}{'.replay' if is_replay else ''}.log"
        self.log.parent.mkdir(exist_ok=True)
        self._deferred = self.log.with_suffix(".deferred")
        self._deferred.write_text("")
        environment = dict(os.environ)
        # An empty name defers nothing, so a test has one replay at most.
        environment["BLACKSTART_TEST_DEFERRED"] = "" if is_replay else str(self._deferred)
        self._began = time.monotonic()
        self.waited_s = 0.0
        """For how long other steps had the processors."""
        self._killed_at = float("inf")
        with self.log.open("w") as log:
            self._process = subprocess.Popen(
                ["bash", "-c", step.command],
                cwd=root,
                env=environment,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
                preexec_fn=lambda: _prepare_process(in_background),
            )

    @property
    def seconds(self) -> float:
        return time.monotonic() - self._began

    @property
    def minutes_of_work(self) -> float:
        return (self.seconds - self.waited_s) / 60

    @property
    def has_passed(self) -> bool:
        return self._process.returncode == 0 and not self.stopped_because

    def deferred_tests(self) -> list[str]:
        """The ids of the tests whose game day a busy host made invalid: see tests/helpers/plugins/busy_host.py."""
        return self._deferred.read_text().splitlines()

    def has_ended(self) -> bool:
        """Call this often: it also enforces the time limit."""
        if self._process.poll() is not None:
            if self.stopped_because:
                self._signal(signal.SIGKILL)  # children that have outlived it
            return True
        if self.minutes_of_work > HANG_FACTOR * self.step.minutes + COLD_CACHES_MINUTES:
            self.stop("it hung")
        if time.monotonic() > self._killed_at:
            self._signal(signal.SIGKILL)
        return False

    def stop(self, why: str) -> None:
        """Interrupt the step as Ctrl-C would, so that its tests clean up."""
        if not self.stopped_because:
            self.stopped_because = why
            self._killed_at = time.monotonic() + CLEAN_UP_S
            self._signal(signal.SIGINT)

    def _signal(self, number: int) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self._process.pid, number)


def _prepare_process(in_background: bool) -> None:
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # a shell starts `.ci/run &` with SIGINT ignored
    if not in_background:
        return
    os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))
    # With autogroups, Linux divides the processors among sessions first, whatever the priority of their processes.
    with contextlib.suppress(OSError):
        Path("/proc/self/autogroup").write_text("19")
