"""Follows a drill's incident from the moment that it is due to its diagnosis, and writes each step to the timeline."""

from __future__ import annotations

import math
from collections.abc import Callable, Collection
from typing import Final

from blackstart._shared.phrases import listed
from blackstart.machine import Machine
from chaos.engine.drill.options import DrillOptions, Witness
from chaos.engine.load_recovery import BASELINE_S, RecoveryWatch
from chaos.engine.system import Clock, Load, RunRecords, Work
from chaos.playbook.model import Playbook
from reports.judges.drill import marks
from reports.judges.harm.baseline import WHOLE_LOAD
from reports.judges.harm.course import State
from reports.judges.harm.recovery import Assessment
from reports.rundir.entries import Entry, read_entries
from reports.rundir.vocabulary.drills import AwaitedEvent

POLL_S: Final = 0.5
CALM_S: Final = 10.0
"""After a disturbance, the load must be healthy for so long before the fault, which is judged against that time."""
POSTPONED_MAX_S: Final = 600.0
HARMLESS_S: Final = 45.0
"""The facilitator is told of a fault that has hurt nobody for so long."""


class IncidentWatch:
    """Follows a drill's incident. Make it once the load has run undisturbed for its baseline.

    ``prolong`` is told of the seconds by which people make the run longer. The routes ``left_out`` are not judged.
    """

    def __init__(
        self,
        playbook: Playbook,
        options: DrillOptions,
        load: Load,
        machine: Machine,
        witness: Witness,
        clock: Clock,
        records: RunRecords,
        prolong: Callable[[float], None],
        left_out: Collection[str],
    ) -> None:
        self._left_out = left_out
        self.witness = witness
        self._playbook, self._options = playbook, options
        self._load, self._machine, self._clock = load, machine, clock
        self._run, self._emit = records.run, records.emit
        self._prolong = prolong
        self._baseline_since_s = -math.inf
        self._recovery = self._new_watch(CALM_S)
        """Until the injection, it shows what the players break."""
        self._assessment = Assessment()
        self._awaited = _awaited_in(self._assessment)
        self._remains = ""
        """Why a healthy load is no mitigation yet."""
        self._injected_s = 0.0
        self.was_mitigated = False

    def _new_watch(self, calm_s: float) -> RecoveryWatch:
        now_s = self._clock.now()
        before = self._load.recent(min(BASELINE_S, now_s - self._baseline_since_s))
        now_boot_s = self._run.start_boot_s + now_s
        return RecoveryWatch(self._load, self._clock, now_boot_s, before, calm_s=calm_s, left_out=self._left_out)

    # Before the injection.

    def await_calm(self, targets: Collection[str]) -> Work:
        """Wait while a target is stopped or the load is hurt: the fault would be refused, or blamed for that."""
        began_s, told = self._clock.now(), ""
        while (why := self._disturbance(targets)) and self._clock.now() < began_s + POSTPONED_MAX_S:
            if why != told:
                told = why
                self._emit("incident", state="postponed", why=why)
            self._prolong(POLL_S)
            yield self._clock.now() + POLL_S
        earlier = self._recovery.look()
        if earlier.harm_began_s is not None and earlier.recovered_s is not None:
            self._baseline_since_s = earlier.recovered_s - self._run.start_boot_s
            self._emit("incident", state="baseline", since_s=self._baseline_since_s)

    def _disturbance(self, targets: Collection[str]) -> str:
        machine = self._machine
        if stopped := [node for node in targets if node in machine.nodes and machine.process(node) is None]:
            return f"{listed(stopped)} must run"
        earlier = self._recovery.look()
        if earlier.harm_began_s is not None and earlier.state is not State.HEALTHY:
            return "the load must be healthy"
        return ""

    def begin(self, targets: Collection[str]) -> None:
        """Call it just before the injection."""
        self.witness.ignore(targets)
        self._recovery = self._new_watch(self._playbook.drill_settings.well_for)
        self._injected_s = self._clock.now()

    # The incident.

    def hold(self, end_s: float, on_harm: Callable[[], object], remains: Callable[[], str]) -> Work:
        """Wait until the incident is mitigated, or until ``end_s`` and the time that the facilitator adds.

        ``remains`` says what is left of the fault that will hurt again.
        """
        self.witness.ignore(())
        added_s, told_s, is_doubted = 0.0, None, False
        while not self._is_repaired(remains) and self._clock.now() < end_s + added_s and not self._options.is_time_up():
            more_s = marks.added_s(self._entries()) - added_s
            added_s += more_s
            self._prolong(more_s)
            # Not before the harm, since it tells when the fault has come.
            if self.has_hurt and told_s != end_s + added_s:
                if told_s is None:
                    on_harm()
                told_s = end_s + added_s
                self._emit("deadline", of="repair", until_s=told_s)
            if not (self.has_hurt or is_doubted) and self._clock.now() > self._injected_s + HARMLESS_S:
                is_doubted = True
                self._emit("incident", state="harmless")
            yield min(end_s + added_s, self._clock.now() + POLL_S)
        self._end()

    def call_off(self) -> None:
        """End an incident whose fault has not taken effect."""
        self._emit("incident", state="called-off")

    @property
    def has_hurt(self) -> bool:
        return self._assessment.harm_began_s is not None

    def is_mitigated(self) -> bool:
        """Read the load's latest seconds, and say whether every route has been well for long enough after the harm."""
        had_hurt = self.has_hurt
        self._assessment = self._recovery.look()
        began_s = self._assessment.harm_began_s
        if began_s is None:
            return False
        if not had_hurt:
            self._emit("incident", state="harm", since_s=began_s - self._run.start_boot_s)
        if (awaited := _awaited_in(self._assessment)) != self._awaited:
            self._awaited = awaited
            self._emit("awaited", **awaited)
        return self._assessment.state is State.HEALTHY

    def _is_repaired(self, remains: Callable[[], str]) -> bool:
        is_well = self.is_mitigated()
        left = remains() if is_well else ""
        if left != self._remains:
            self._remains = left
            self._emit("remains", what=left)
        return is_well and not left

    def _end(self) -> None:
        recovered_s = self._assessment.recovered_s
        if self.has_hurt and recovered_s is not None and not self._remains:
            self.was_mitigated = True
            self._emit("incident", state="mitigated", since_s=recovered_s - self._run.start_boot_s)
        else:
            self._emit("incident", state="expired")

    # After the mitigation.

    def await_diagnosis(self, end_s: float = math.inf) -> Work:
        """Wait for the marks that are still due, but not beyond ``end_s`` and the time that has been added."""
        at_most_s, told_s = end_s + marks.added_s(self._entries()), None
        while self._clock.now() < min(at_most_s, until_s := self._marks_due_s()):
            if until_s != told_s:
                told_s = until_s
                self._emit("deadline", of="diagnosis", until_s=until_s)
            self._prolong(POLL_S)
            yield self._clock.now() + POLL_S

    def _marks_due_s(self) -> float:
        """The last limit of a mark that is still missing; 0 if nothing is awaited."""
        limits, began_s = self._playbook.expect.response, self._assessment.harm_began_s
        if limits is None or began_s is None or not (self.was_mitigated and self._options.has_players):
            return 0.0
        counting = [entry for entry in self._entries() if not entry.is_early]
        if any(entry.mark in ("close", "reveal") for entry in counting):
            return 0.0
        due_s = []
        if limits.acknowledged is not None and all(entry.mark != "acknowledged" for entry in counting):
            due_s.append(limits.acknowledged)
        diagnosis = marks.diagnosis_in(counting)
        if limits.cause is not None and (diagnosis is None or diagnosis.grade == "wrong"):
            due_s.append(limits.cause)
        return began_s - self._run.start_boot_s + max(due_s) if due_s else 0.0

    def _entries(self) -> list[Entry]:
        return read_entries(self._run.path)


def _awaited_in(assessment: Assessment) -> AwaitedEvent:
    """The fields of the event ``awaited``. A load without routes has none to name."""

    def routes_in(state: State) -> list[str]:
        return sorted(set(assessment.routes_in(state)) - {WHOLE_LOAD})

    return {"harmed": routes_in(State.HARMED), "unknown": routes_in(State.UNKNOWN)}
