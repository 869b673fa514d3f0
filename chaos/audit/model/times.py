"""Notes where the time of an audit goes."""

from __future__ import annotations

from blackstart._shared.phrases import counted, listed, span
from reports.judges.audit import TimeSpent
from reports.rundir.clock import boot_s


class Times:
    """The phases of an audit, one after the other, and what its copies have done in each. Any copy may add to it."""

    def __init__(self) -> None:
        self.phases: list[TimeSpent] = []
        self.fresh_starts_s: list[float] = []
        """How long each took, in the whole audit."""
        self.faults_s: list[float] = []
        """How long the faults of each run lasted."""
        self._name = ""
        self._began_s = boot_s()
        self._earlier_starts = self._earlier_faults = 0

    def begin(self, name: str) -> None:
        """Unless it is the present phase, end that and begin this one."""
        if name != self._name:
            self.end()
            self._name, self._began_s = name, boot_s()

    def end(self) -> None:
        starts_s, faults_s = self.fresh_starts_s[self._earlier_starts :], self.faults_s[self._earlier_faults :]
        self._earlier_starts += len(starts_s)
        self._earlier_faults += len(faults_s)
        parts = []
        if faults_s:
            parts.append(f"{span(sum(faults_s))} under a fault in {counted(len(faults_s), 'run')}")
        if starts_s:
            parts.append(f"{span(sum(starts_s))} for {counted(len(starts_s), 'fresh start')}")
        if self._name:
            self.phases.append(TimeSpent(self._name, round(boot_s() - self._began_s, 1), listed(parts)))
        self._name = ""
