"""Plays the controls that some experiments need, each on a clone of its own, side by side."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial

from chaos.audit.auditing.copies import Copies, NewCopy
from chaos.audit.auditing.scheduler import Turns
from chaos.audit.controls import coverage, scope
from chaos.audit.controls.baseline import try_restart
from chaos.audit.controls.planting import plant_loss
from chaos.audit.model.layout import VolumeRef
from chaos.audit.planning.gaps import Gap
from chaos.audit.planning.series import Experiment
from chaos.audit.playing.runner import Runner
from reports.judges.audit import Control

Group = Sequence[VolumeRef]


class Controls:
    """Plays the controls of a discovered copy on up to ``copies`` copies, and adds what they show to its layout.

    Afterwards, ``played`` has the planted losses, and ``gaps`` what keeps the journeys from being a test.
    """

    def __init__(self, first: Runner, new_copy: NewCopy, copies: int) -> None:
        self.gaps: list[Gap] = []
        self._first = first
        self._layout = first.layout
        self._new_copy = new_copy
        self._copies = copies
        self._groups = scope.volume_groups(first.layout, first.sandbox.servers)
        self._by_number: dict[int, Control] = {}

    @property
    def played(self) -> list[Control]:
        return [self._by_number[number] for number in sorted(self._by_number)]

    def play(self, experiments: Sequence[Experiment] | None, known: Sequence[Gap]) -> list[Gap]:
        """Play those that some experiments need, or any fault. Returns the ``known`` gaps that are still open."""
        if not scope.needs_journeys(self._layout, experiments):
            return list(known)
        needed = scope.needed_groups(self._groups, self._layout, experiments) or self._groups[:1]
        self._first.keep_template()
        self._play_together(needed)
        # Whatever the experiment, each journey must have noticed a loss somewhere.
        for group in self._groups:
            if group not in needed and coverage.blind_journeys(self.played, self._layout):
                self._plant(group, self._first)
        self._layout.journeys_data = {place for one in self.played if one.noticed_by for place in one.volumes}
        others, of_volumes = coverage.replace_gaps(known, self.played, self._layout)
        unplayed = [group for number, group in enumerate(self._groups) if number not in self._by_number]
        self.gaps += [*of_volumes, *coverage.of_queues(unplayed, self._layout)]
        return others

    def _play_together(self, groups: Sequence[Group]) -> None:
        had_callers = bool(self._layout.callers_and_caches)
        tasks: list[Callable[[Runner], None]] = [self._try_restart, *(partial(self._plant, group) for group in groups)]
        copies = min(self._copies, len(tasks))

        def work(runner: Runner) -> None:
            while tasks and not runner.sandbox.stop.requested:
                try:
                    task = tasks.pop(0)
                except IndexError:
                    return  # another copy was quicker
                task(runner)

        Copies(self._first, self._new_copy, Turns(), work, lambda: bool(tasks)).play(copies)
        if copies == 1:
            return
        # The other copies may have taken a control's time, and one that has failed may have ended the restarts.
        has_lost_callers = had_callers and not self._layout.callers_and_caches
        for group in groups:
            if has_lost_callers or self._by_number[self._groups.index(list(group))].trouble:
                self._plant(group, self._first)

    def _try_restart(self, runner: Runner) -> None:
        self.gaps += try_restart(runner)

    def _plant(self, group: Group, runner: Runner) -> None:
        self._by_number[self._groups.index(list(group))] = plant_loss(runner, group)
