"""The positive control: makes volumes of the private copy lose writes, and sees which journeys notice.

The journeys write, the volumes' state is saved, they write again, and the volumes are put back. Then everything is read
as after a fault. A journey has noticed if it finds the earlier writes, and misses the later ones.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from typing import NamedTuple

from blackstart.errors import Deviation
from chaos.audit.controls.writing import PATIENCE_S, ControlWriter
from chaos.audit.model.layout import VolumeRef
from chaos.audit.playing.runner import Runner
from loadgen.journey.final_reads import Sightings
from loadgen.journey.list_gaps import SAME_TIME_S
from loadgen.journey.site import Failed
from loadgen.journey.trial import Trial
from loadgen.journey.updates import Shown, read_item
from loadgen.journey.verification import RETRY_S, NotRestarted
from loadgen.workloads.journey import Written
from reports.judges.audit import Control, volumes_in_words
from reports.rundir.clock import boot_s

KEPT, UNREAD, READ, LATER = 2, 6, 2, 2
"""The numbers of each journey's writes. The unread ones are many, because their ids may be given out again."""


class Writes(NamedTuple):
    """One journey's writes in the positive control: those that are kept, and those whose loss is planted."""

    kept: Sequence[Written]
    """They are in the saved state."""
    unread: Sequence[Written]
    read: Sequence[Written]
    """Both are lost. Only these have been read before, as the load reads some."""


def plant_loss(runner: Runner, places: Sequence[VolumeRef]) -> Control:
    """Play the control of one group of volumes, on a fresh copy. That is dirty afterwards."""
    began_s, traffic = boot_s(), runner.layout.traffic
    control = _play(runner, places, "to see whether the journeys notice", is_patient=False)
    is_unnoticed = control.trouble or len(control.noticed_by) < len(traffic.journeys)
    if is_unnoticed and traffic.within_s():
        # A job may have been overtaken, or a cache may have shown a write before its job had stored it.
        control = _play(runner, places, "this time with all the time that 'within' allows", is_patient=True)
    control.seconds = round(boot_s() - began_s, 1)
    return control


def _play(runner: Runner, places: Sequence[VolumeRef], why: str, *, is_patient: bool) -> Control:
    control = Control(volumes=list(places))
    runner.make_fresh()
    runner.mark_dirty()
    runner.sandbox.say(f"making {volumes_in_words(places)} lose data, {why}")
    try:
        _Planting(runner, control, ControlWriter(runner, is_patient=is_patient)).play()
    except (NotRestarted, Deviation) as error:
        control.trouble = runner.sandbox.project.redact(str(error))
    return control


class _Planting:
    """One control, which it fills in."""

    def __init__(self, runner: Runner, control: Control, writer: ControlWriter) -> None:
        self._runner = runner
        self._control = control
        self._writer = writer
        self._trials = self._writer.trials

    def play(self) -> None:
        restarts, places = self._runner.restarts, self._control.volumes
        kept = self._writer.write_with_each(KEPT)
        restarts.save(places)
        self._runner.sandbox.sleep(SAME_TIME_S)  # or a list could not tell which writes are older
        doomed = self._writer.write_with_each(UNREAD + READ)
        writes = {source: Writes(kept[source], doomed[source][:UNREAD], doomed[source][UNREAD:]) for source in kept}
        for source, trial in self._trials.items():
            for written in writes[source].read:
                with suppress(Failed):
                    trial.visitor.read(written)
        restarts.restore(places)
        self._runner.sandbox.sleep(SAME_TIME_S)
        everything = []
        for source, trial in self._trials.items():
            if trial.terms.updates:
                self._judge_update(trial, doomed[source][-1])
                continue
            earlier = [*kept[source], *doomed[source]]
            later = self._writer.write(source, LATER)  # the load, too, goes on after a fault
            if later and self._writer.is_finished_in_time(later[-1]):  # it has overtaken any job of theirs
                earlier = [written.as_due() for written in earlier]
            everything += [*earlier, *later]
        sightings = self._writer.read(everything) if everything else {}
        for source, trial in self._trials.items():
            if not trial.terms.updates:
                self._judge(source, writes[source], sightings)

    def _judge_update(self, trial: Trial, latest: Written) -> None:
        """The load replaces the value after its first read, so no restart of the caches would come in time."""
        control, source = self._control, trial.terms.source
        shown = Shown.NOTHING
        for _ in self._runner.sandbox.attempts(PATIENCE_S, RETRY_S):
            with suppress(Failed):
                shown = read_item(trial.visitor, latest, ())
            if shown is not Shown.NOTHING:
                break
        if shown is Shown.NOTHING:
            control.trouble = f"{source} could not read its earlier value either, as when its login fails"
        elif shown is Shown.OLDER:
            control.noticed_by.append(source)
            control.planted += 1
            control.missing += 1

    def _judge(self, source: str, writes: Writes, sightings: Sightings) -> None:
        control = self._control
        earlier = [sightings[written.value] for written in writes.kept]
        if None in earlier:
            control.trouble = f"{source} could not read its earlier writes either, as when its login fails"
            return
        if not all(earlier):
            control.trouble = f"{source} lacks earlier writes too: a restart loses them, or it reads only the latest"
            return
        # A read that keeps failing beside others that succeed also keeps a run from passing.
        if any(sightings[written.value] for written in writes.unread):
            return
        planted = [*writes.unread, *writes.read]
        control.noticed_by.append(source)
        control.planted += len(planted)
        control.missing += sum(not sightings[written.value] for written in planted)
