"""The action ``restore-backup``: a backup under load, the loss of all data, and the restore.

An empty restore looks healthy, so only the journeys' values count. Data that outlasts the disaster would pass any
backup, so the copy is first started without the restore, and the values must be gone then.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from contextlib import suppress

from rich import filesize

from blackstart._shared.phrases import counted, listed, span
from blackstart.errors import Deviation
from chaos.audit.copy.container import each_container
from chaos.audit.copy.release import Release
from chaos.audit.data.files import EVER
from chaos.audit.judging.explanations import alarming_lines
from chaos.audit.load.journeys import Trials
from chaos.audit.model.layout import VolumeRef
from chaos.audit.rehearsals import volumes
from chaos.audit.rehearsals.rehearsal import Refuted, Rehearsal, Setting
from chaos.audit.rehearsals.remains import remains_of
from chaos.audit.rehearsals.steps import run_step, shown
from chaos.audit.rehearsals.volumes import Files, Versions
from chaos.playbook.rehearsals import BackupProcedure, Step
from loadgen.journey.site import Failed
from loadgen.workloads.journey import Written
from reports.judges.words.rehearsals import VOLUME, WARNINGS
from reports.rundir import CheckResult
from reports.rundir.clock import boot_s

LATER_WRITES_S = 2.0
"""Between the backup and the disaster."""


class Restore(Rehearsal):
    """The rehearsal of a restore: makes a backup under load, destroys all data, and restores the backup."""

    def __init__(self, setting: Setting, procedure: BackupProcedure) -> None:
        """Raises :class:`~blackstart.errors.InputError`."""
        super().__init__(setting)
        self._procedure = procedure
        self._intact = self._sandbox.newer
        self._remains = remains_of(self._intact.project, procedure.keep)
        self._checked_out = self._intact._replace(storage=self._intact.storage.reduced_to(self._remains.reduced))
        """The project as a new machine would have it."""
        self._lacks = ""
        """Why the copy does not start after the disaster, although it does with all of its bind mounts."""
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
        places = volumes.places_to_compare(self._sandbox, self._layout)
        before = {place: volumes.written_data(self._sandbox, place) for place in places}
        before = {place: files for place, files in before.items() if files}
        self._begin("the backup begins")
        is_restored = False
        if self._back_up(procedure.backup):
            after = self._all_files(before)
            self._sandbox.sleep(LATER_WRITES_S)
            self._prove_disaster(trials, writes)
            self._destroy(self._checked_out)
            lost_s = boot_s()
            self._event("healing")
            is_restored = self._restore(procedure.restore)
            restore_s = boot_s() - lost_s
            restored = self._all_files(before)
        self._event("healed")  # from here on, every acknowledged write must stay
        self._event("confirmed", "its steps were run")
        if is_restored:
            self._come_back(trials, boot_s() - restore_s)  # our look at the files takes none of its time
            for place, started in self._all_files(before).items():
                is_read = volumes.is_read(self._sandbox, self._layout, place, before)
                self._compare(place, Versions(before[place], after[place], restored[place], started), is_read=is_read)
            for place in volumes.stores_in_doubt(self._sandbox, self._layout, before):
                why = "the project has data in several places, and no control has shown that a journey reads this one"
                self._undecided(":".join([VOLUME, *place]), f"{why}; 'blackstart audit --backup' has such controls")

    # The backup.

    def _back_up(self, steps: Sequence[Step]) -> bool:
        everything = list(self._layout.services)
        try:
            try:
                warnings = self._run(steps, everything)
            finally:
                self._let_run(everything)
        except Refuted as error:
            self._refuted("restore:backup", error)
            return False
        self._size = filesize.decimal(self._sandbox.backup_bytes())
        self._succeeded("restore:backup", "the backup's steps have succeeded", len(steps), warnings)
        return True

    def _run(self, steps: Sequence[Step], by_default: Collection[str]) -> list[str]:
        """Returns the steps' warnings. Raises :class:`Refuted`."""
        warnings = []
        for step in steps:
            self._let_run(by_default if step.running is None else step.running)
            self._note(f"in {step.service}: {shown(self._sandbox, step)}")
            result = run_step(self._sandbox, step)
            if result.failure:
                raise Refuted(result.failure)
            if result.warning:
                self._note(result.warning)
                warnings.append(result.warning)
        return warnings

    def _succeeded(self, claim: str, why: str, steps: int, warnings: Sequence[str]) -> None:
        if not warnings:
            self._held(claim, why, steps)
            return
        # What has failed may be data that no journey writes.
        counts = {WARNINGS: len(warnings)}
        self.checks.append(CheckResult(name=claim, result="unknown", why="; ".join(warnings), counts=counts))

    def _let_run(self, services: Collection[str]) -> None:
        """Have exactly these services up."""
        running = self._sandbox.running()
        self._sandbox.stop_containers([one for one in each_container(running) if one.service not in services])
        if missing := set(services) - running.keys():
            self._start(missing)

    # The disaster.

    def _destroy(self, release: Release) -> None:
        self._note("destroying the copy's containers and data; only /backup stays")
        self._sandbox.use(release)
        self._sandbox.reset({}, keeps_backup=True)

    def _prove_disaster(self, trials: Trials, writes: Sequence[Written]) -> None:
        why_not = self._start_without_restore(self._checked_out)
        if why_not is not None and self._remains.reduced:
            # What is gone although the bind mounts are whole is gone without them too.
            lacks = self._advice_on_mounts(why_not)
            why_not = self._start_without_restore(self._intact)
            self._lacks = "" if why_not else lacks
        if why_not is not None:
            self._undecided("restore:disaster", f"the copy does not work on empty volumes: {why_not}")
        elif survivors := [written for written in writes if _is_shown(trials, written)]:
            why = f"{counted(len(survivors), 'write is', 'writes are')} still there without the restore"
            self._undecided("restore:disaster", f"{why}, so any backup would pass")
        else:
            clauses = ["without the restore, no earlier write is there", self._remains.in_words()]
            self._held("restore:disaster", "; ".join(filter(None, clauses)), len(writes))

    def _start_without_restore(self, release: Release) -> Refuted | None:
        """Returns why the copy does not work then."""
        self._destroy(release)
        self._note("starting the copy without the restore, to see that the data is gone")
        try:
            self._start(is_first=True)
            self._set_up_journeys()  # the reads need their account
        except Refuted as error:
            return error
        except Deviation as error:
            return self._explained(error.message)
        return None

    def _advice_on_mounts(self, failure: Refuted) -> str:
        project = self._sandbox.project
        mounts = self._remains.reduced_mounts_of(project, failure.service)
        if not mounts:
            mounts = [mount for name in project.services for mount in self._remains.reduced_mounts_of(project, name)]
        sources = listed(list(dict.fromkeys(mounts)))
        advice = "name what a new machine would get in 'keep' of the backup file, or restore it in a step"
        lacks = f"the project does not work without the files of {sources} that a fresh checkout lacks"
        if failure.service in self._sandbox.containers():
            errors = alarming_lines(self._sandbox.output(failure.service))
            lacks += f" ({errors[-1]})" if errors else ""
        return f"{lacks}; {advice}"

    # The restore.

    def _restore(self, steps: Sequence[Step]) -> bool:
        try:
            warnings = self._run(steps, ())
        except Refuted as error:
            self._give_up("restore:steps", error, may_lack_files=True)
            return False
        self._succeeded("restore:steps", "the restore's steps have succeeded", len(steps), warnings)
        return True

    def _give_up(self, claim: str, error: Refuted, *, may_lack_files: bool) -> None:
        self.has_given_up = True
        if may_lack_files and self._lacks:
            self._undecided(claim, f"{self._sandbox.project.redact(str(error))}: {self._lacks}")
        else:
            self._refuted(claim, error)

    def _come_back(self, trials: Trials, lost_s: float) -> None:
        try:
            self._start()
            has_accounts = self._write_after_the_restore(trials)
        except Refuted as error:
            self._give_up("restore:service", error, may_lack_files=True)
            return
        took_s = boot_s() - lost_s
        try:
            # The load has lost its accounts too, which the final reads report.
            end = self._require_recovery(self._layout, judges_load=has_accounts)
        except Refuted as error:
            self._give_up("restore:service", error, may_lack_files=False)
            return
        why = f"the service was back {span(took_s)} after the loss of all data, from a backup of {self._size}"
        self._held_unless_in_doubt("restore:service", end, why)
        self._judge_time(took_s)

    def _judge_time(self, took_s: float) -> None:
        limit_s = self._procedure.expect.back_within
        if limit_s is None:
            return
        if took_s > limit_s:
            why = f"the service was back only after {span(took_s)}, not {span(limit_s)}"
            self._refuted("restore:in-time", Refuted(why))
        else:
            self._held("restore:in-time", f"the service was back within {span(limit_s)}")

    def _write_after_the_restore(self, trials: Trials) -> bool:
        """Returns whether the journeys still have their accounts. A restore that has lost those has lost their writes
        too, which the final reads must see."""
        with suppress(Refuted):
            self._write(trials, 1)
            return True
        self._note("the journeys cannot write, so they are set up again")
        try:
            self._set_up_journeys()
        except Deviation as error:
            raise self._explained(error.message) from None
        return False

    # The files.

    def _all_files(self, places: Collection[VolumeRef]) -> dict[VolumeRef, Files]:
        return {place: self._sandbox.contents(*place, EVER) for place in places}

    def _compare(self, place: VolumeRef, files: Versions, *, is_read: bool) -> None:
        claim = ":".join([VOLUME, *place])
        if reasons := list(files.differences(is_read=is_read)):
            advice = "back the files up, or give a --journey that reads them"
            self._undecided(claim, f"{', and '.join(reasons)}; if that matters, {advice}")
        elif same := sum(map(files.is_back, files.lasting)):
            self._held(claim, f"{':'.join(place)} has every byte of {counted(same, 'file')} again", same)


def _is_shown(trials: Trials, written: Written) -> bool:
    """A read that fails shows nothing either: the token or the project of the write may be gone."""
    trial = next(trial for trial in trials.journeys if trial.terms.source == written.terms.source)
    try:
        return trial.visitor.read(written)
    except Failed:
        return False
