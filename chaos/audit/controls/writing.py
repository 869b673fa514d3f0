"""Writes and reads with the journeys for a control, outside a game day."""

from __future__ import annotations

from collections.abc import Sequence

from blackstart.errors import Deviation
from chaos.audit.playing.runner import Runner
from loadgen.journey.final_reads import Sightings
from loadgen.journey.verification import Verification, sightings_in, write_some
from loadgen.journey.visitor import ValueLog, Visitor
from loadgen.workloads.journey import Written
from reports.rundir.clock import boot_s

SETTLE_S = 0.0
PATIENCE_S = 10.0


class ControlWriter:
    """Writes with each journey on a private copy, and reads as after a fault.

    Work in the background counts as done when the latest write shows; if it ``is_patient``, only when that is due.
    Its methods raise :class:`Deviation` and :class:`~loadgen.journey.verification.NotRestarted`.
    """

    def __init__(self, runner: Runner, *, is_patient: bool = False) -> None:
        self._runner = runner
        self._is_patient = is_patient
        self.trials = {trial.terms.source: trial for trial in runner.proven_journeys()}

    def write(self, source: str, count: int) -> list[Written]:
        """Make acknowledged writes with one journey. Returns fewer if they keep failing."""
        trial = self.trials[source]
        writes = write_some(trial.visitor, trial.terms, count, PATIENCE_S)
        if len(writes) < count:
            self._runner.restarts.restart_callers()  # they may never reconnect to a store that was stopped
            writes = write_some(trial.visitor, trial.terms, count, PATIENCE_S)
        return writes

    def write_with_each(self, count: int) -> dict[str, list[Written]]:
        """Write with each journey, and await the work in the background."""
        writes = {}
        for source in self.trials:
            writes[source] = self.write(source, count)
            if len(writes[source]) < count:
                raise Deviation(f"{source} cannot write")
        for *_, latest in writes.values():  # the others are not read, since a cache would keep them
            if self._is_patient:
                self._runner.sandbox.sleep(latest.due_s - boot_s())
            else:
                self.is_finished_in_time(latest)
        return writes

    def is_finished_in_time(self, written: Written) -> bool:
        return self._verification().is_finished_in_time(written)

    def read(self, writes: Sequence[Written]) -> Sightings:
        """Read past the caches, if the copy's callers can be restarted."""
        verification, value_log = self._verification(), ValueLog(None)
        if not self._runner.layout.callers_and_caches:
            return verification.sightings_of(writes, value_log)
        restart = self._runner.restarts.restart_callers
        return sightings_in(verification.read_past_caches(writes, value_log, value_log, restart))

    def read_after_restart(self, writes: Sequence[Written]) -> Sightings:
        """Like :meth:`read`, but without a reading before the restart, which could stand in for the one after it."""
        self._runner.restarts.restart_callers()
        return self._verification().sightings_of(writes, ValueLog(None))

    def _verification(self) -> Verification:
        def new_visitor(source: str, value_log: ValueLog) -> Visitor:
            return self.trials[source].new_visitor(value_log)

        return Verification(new_visitor, SETTLE_S, PATIENCE_S, self._runner.sandbox.say, may_repeat_work=False)
