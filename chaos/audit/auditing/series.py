"""Has the private copies play an audit's series: each experiment once, and only then what could close a gap."""

from __future__ import annotations

import math
import threading
from collections.abc import Callable, Sequence

from chaos.audit.auditing.auditor import Auditor, Examined
from chaos.audit.auditing.queue import Estimates, Queue
from chaos.audit.model.times import Times
from chaos.audit.planning.series import Experiment
from chaos.audit.playing.runner import Runner
from reports.rundir.clock import boot_s

FURTHER_PLAYS_S = 240.0
"""Without a budget, the plays that only close gaps end so long after the last first play."""


class Series:
    """The work of an audit's copies. ``announce`` is told of each experiment when it begins."""

    def __init__(
        self,
        experiments: Sequence[Experiment],
        estimates: Estimates,
        deadline_s: float,
        new_auditor: Callable[[Runner], Auditor],
        announce: Callable[[Experiment], None],
    ) -> None:
        self.queue = Queue(experiments, estimates.of, deadline_s)
        self._estimates = estimates
        self._new_auditor = new_auditor
        self._announce = announce
        self._with_gaps: list[Examined] = []
        self._until_s = deadline_s
        self._lock = threading.Lock()

    def work_on(self, runner: Runner) -> None:
        """Do with one copy what the others leave to it."""
        auditor, stop = self._new_auditor(runner), runner.sandbox.stop
        while self.queue.has_work() and not stop.requested:
            began_s = boot_s()
            # First, so that another copy can take the experiment meanwhile.
            auditor.repair()
            if (experiment := self.queue.take()) is None:
                break
            self._announce(experiment)
            if (examined := auditor.examine(experiment)) is not None:
                self._with_gaps.append(examined)
            self._estimates.add(experiment, boot_s() - began_s)
            self.queue.end(experiment)
        while not stop.requested and (examined := self._take_one_with_a_gap()) is not None:
            auditor.close_gaps(examined, self._end_of_further_plays_s(runner.times))

    def _take_one_with_a_gap(self) -> Examined | None:
        with self._lock:
            return self._with_gaps.pop(0) if self._with_gaps else None

    def _end_of_further_plays_s(self, times: Times) -> float:
        """While other copies are at their first plays, further ones cost nothing."""
        with self._lock:
            until_s = boot_s() + FURTHER_PLAYS_S if self._until_s == math.inf else self._until_s
            if not self.queue.playing():
                times.begin("further runs")
                self._until_s = until_s
            return until_s

    def settle_the_rest(self, runner: Runner) -> None:
        """After an interruption, add to the result what was waiting for further plays."""
        auditor = self._new_auditor(runner)
        while self._with_gaps:
            auditor.settle(self._with_gaps.pop(0))
