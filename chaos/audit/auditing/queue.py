"""Hands out an audit's experiments to its private copies, within the time that there is, and estimates the rest."""

from __future__ import annotations

import math
import threading
from collections.abc import Callable, Sequence
from statistics import fmean

from chaos.audit.planning.playbooks import duration_s
from chaos.audit.planning.series import (
    RECREATE,
    RESTORE_EXPERIMENT,
    SURGE_EXPERIMENT,
    UPGRADE_EXPERIMENT,
    Experiment,
)
from chaos.audit.playing.runner import Runner
from reports.rundir.clock import boot_s

STARTS = {RECREATE: 2, RESTORE_EXPERIMENT: 3, UPGRADE_EXPERIMENT: 5, SURGE_EXPERIMENT: 1}
"""About how often these experiments start the copy's services. One on alerts does so once."""
GUESSES = 4


class Estimates:
    """Estimates how long experiments take, from their plans and from what this audit has measured so far."""

    def __init__(self, runner: Runner, overhead_s: float) -> None:
        """``overhead_s`` is what a run is taken to need beyond its plan, before any has been measured."""
        self._runner = runner
        self._first_overhead_s = overhead_s
        self._overheads_s: dict[Experiment, float] = {}
        """What each experiment has taken beyond its plan, with its repetitions and fresh starts."""

    def add(self, experiment: Experiment, took_s: float) -> None:
        self._overheads_s[experiment] = max(0.0, took_s - self._planned_s(experiment))

    def of(self, experiment: Experiment) -> float:
        measured = dict(self._overheads_s)
        alike = [overhead_s for other, overhead_s in measured.items() if other.fault == experiment.fault]
        ordinary = [overhead_s for other, overhead_s in measured.items() if other not in STARTS]
        # The first experiments are those that are repeated most, so the guess counts as several others.
        unlike = ordinary + [self._first_overhead_s] * GUESSES
        return self._planned_s(experiment) + fmean(alike or unlike)

    def _planned_s(self, experiment: Experiment) -> float:
        runner = self._runner
        starts = STARTS.get(experiment, int(experiment.alerts))
        return duration_s(experiment, runner.layout, runner.timeout_s) + starts * runner.start_s


class Queue:
    """The queue of an audit's experiments that no private copy has begun yet.

    After the first, it gives out only those that end by ``deadline``.
    """

    def __init__(
        self, experiments: Sequence[Experiment], estimate_s: Callable[[Experiment], float], deadline: float = math.inf
    ) -> None:
        self.left = list(experiments)
        self.total = len(experiments)
        self.deadline = deadline
        self._estimate_s = estimate_s
        self._lock = threading.Lock()
        self._began_s: dict[Experiment, float] = {}
        """Of those that are being played."""

    def take(self) -> Experiment | None:
        with self._lock:
            if not self.has_work():
                return None
            self._began_s[self.left[0]] = boot_s()
            return self.left.pop(0)

    def end(self, experiment: Experiment) -> None:
        with self._lock:
            del self._began_s[experiment]

    def playing(self) -> list[Experiment]:
        with self._lock:
            return list(self._began_s)

    def has_work(self) -> bool:
        left = list(self.left)
        if len(left) in (0, self.total):
            return bool(left)
        return boot_s() + self._estimate_s(left[0]) <= self.deadline

    def left_s(self, copies: int) -> float:
        """About how long it takes until all have ended, if each goes to the copy that is free first."""
        now_s = boot_s()
        with self._lock:
            free_in_s = [max(0.0, began_s + self._estimate_s(one) - now_s) for one, began_s in self._began_s.items()]
            waiting_s = list(map(self._estimate_s, self.left))
        free_in_s += [0.0] * (copies - len(free_in_s))
        for estimate_s in waiting_s:
            free_in_s.sort()
            free_in_s[0] += estimate_s
        return min(max(free_in_s), self.deadline - now_s)
