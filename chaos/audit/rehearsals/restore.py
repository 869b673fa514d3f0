"""The action ``restore-backup``: a backup under load, the loss of all data, and the restore.

An empty restore looks healthy, so only the journeys' values count. Data that outlasts the disaster would pass any
backup, so the copy is first started without the restore, and the values must be gone then.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from contextlib import suppress

from rich import filesize

from blackstart._shared.credentials import redacted
from blackstart.errors import Deviation
from chaos.audit.docker.sandbox import Sandbox, each_container
from chaos.audit.load.journeys import Trials
from chaos.audit.model.layout import Layout, Traffic
from chaos.audit.rehearsals.rehearsal import Refuted, Rehearsal
from chaos.playbook.passwords import masked, passwords_in
from chaos.playbook.rehearsals import BackupProcedure, Step
from loadgen.journey.site import Failed
from loadgen.workloads.journey import Written
from reports.phrases import counted, span
from reports.rundir.clock import boot_s

STEP_S = 1800.0
LATER_WRITES_S = 2.0
"""Between the backup and the disaster."""


class Restore(Rehearsal):
    """The rehearsal of a restore: makes a backup under load, destroys all data, and restores the backup."""

    def __init__(
        self, sandbox: Sandbox, layout: Layout, traffic: Traffic, timeout_s: float, procedure: BackupProcedure
    ) -> None:
        super().__init__(sandbox, layout, traffic, timeout_s)
        self._procedure = procedure
        self._size = ""
        """Of the backup, in words."""

    def _rehearse(self) -> None:
        procedure = self._procedure
        trials = self._set_up_journeys()
        try:
            writes = self._write(trials)
        except Refuted as error:
            raise Deviation(f"before the backup, {error}") from None
        self._await_background_work(writes)
        self._event("injecting")
        self._event("injected", "the backup begins")
        is_restored = False
        if self._back_up(procedure.backup):
            self._sandbox.sleep(LATER_WRITES_S)
            self._prove_disaster(trials, writes)
            self._destroy()
            lost_s = boot_s()
            self._event("healing")
            is_restored = self._restore(procedure.restore)
        self._event("healed")  # from here on, every acknowledged write must stay
        self._event("confirmed", "its steps were run")
        if is_restored:
            self._come_back(trials, lost_s, procedure.expect.back_within)

    def _back_up(self, steps: Sequence[Step]) -> bool:
        everything = list(self._layout.services)
        try:
            try:
                for step in steps:
                    self._run(step, everything)
            finally:
                self._let_run(everything)
        except Refuted as error:
            self._refuted("restore:backup", error)
            return False
        self._size = filesize.decimal(self._sandbox.backup_bytes())
        self._held("restore:backup", "the backup's steps have succeeded", len(steps))
        return True

    def _destroy(self) -> None:
        self._note("destroying the copy's containers and data; only /backup stays")
        self._sandbox.reset({}, keeps_backup=True)

    def _prove_disaster(self, trials: Trials, writes: Sequence[Written]) -> None:
        self._destroy()
        self._note("starting the copy without the restore, to see that the data is gone")
        try:
            self._start()
            self._set_up_journeys()  # the reads need their account
        except (Refuted, Deviation) as error:
            self._undecided("restore:disaster", f"the copy does not work on empty volumes: {error}")
            return
        if survivors := [written for written in writes if _is_shown(trials, written)]:
            why = f"{counted(len(survivors), 'write is', 'writes are')} still there without the restore"
            self._undecided("restore:disaster", f"{why}, so any backup would pass")
        else:
            self._held("restore:disaster", "without the restore, no earlier write is there", len(writes))

    def _restore(self, steps: Sequence[Step]) -> bool:
        try:
            for step in steps:
                self._run(step, ())
        except Refuted as error:
            self._refuted("restore:steps", error)
            self.has_given_up = True
            return False
        self._held("restore:steps", "the restore's steps have succeeded", len(steps))
        return True

    def _come_back(self, trials: Trials, lost_s: float, limit_s: float | None) -> None:
        try:
            self._start()
            self._write_after_the_restore(trials)
        except Refuted as error:
            self._refuted("restore:service", error)
            self.has_given_up = True
            return
        took = span(boot_s() - lost_s)
        self._held(
            "restore:service", f"the service was back {took} after the loss of all data, from a backup of {self._size}"
        )
        if limit_s is not None and boot_s() - lost_s > limit_s:
            self._refuted("restore:in-time", Refuted(f"the service was back only after {took}, not {span(limit_s)}"))
        elif limit_s is not None:
            self._held("restore:in-time", f"the service was back within {span(limit_s)}")

    def _write_after_the_restore(self, trials: Trials) -> None:
        """A restore that has lost the journeys' account has lost their writes too, which the final reads must see."""
        with suppress(Refuted):
            self._write(trials, 1)
            return
        self._note("the journeys cannot write, so they are set up again")
        try:
            self._set_up_journeys()
        except Deviation as error:
            raise self._explained(error.message) from None

    def _run(self, step: Step, by_default: Collection[str]) -> None:
        """Raises :class:`Refuted`."""
        running = by_default if step.running is None else step.running
        self._let_run(running)
        shown = self._sandbox.project.redact(masked(step.run))
        self._note(f"in {step.service}: {shown}")
        if why := self._sandbox.run_shell(step.service, step.run, step.user, STEP_S):
            raise Refuted(f"in {step.service}, '{shown}' has failed: {redacted(why, passwords_in(step.run))}")

    def _let_run(self, services: Collection[str]) -> None:
        """Have exactly these services up."""
        running = self._sandbox.running()
        self._sandbox.stop_containers([entry for entry in each_container(running) if entry[0] not in services])
        if missing := set(services) - running.keys():
            self._start(missing)


def _is_shown(trials: Trials, written: Written) -> bool:
    """A read that fails shows nothing either: the token or the project of the write may be gone."""
    trial = next(trial for trial in trials.journeys if trial.terms.source == written.terms.source)
    try:
        return trial.visitor.read(written)
    except Failed:
        return False
