"""Follows a drill's incident from its injection to its end, and writes each step to the timeline."""

from __future__ import annotations

from collections.abc import Collection

from chaos.engine.drill.restarts import RestartWatch
from chaos.engine.load_recovery import BASELINE_S, RecoveryWatch
from chaos.engine.system import Clock, Load
from reports.harm.baseline import WHOLE_LOAD
from reports.harm.course import State
from reports.harm.recovery import Assessment
from reports.rundir.events import Emit


class IncidentWatch:
    """Follows a drill's incident from injection through harm to mitigation, and writes each step to the timeline.

    ``start_boot_s`` is the second of the boot clock at which the run began.
    """

    def __init__(
        self, well_for_s: float, load: Load, restarts: RestartWatch, clock: Clock, start_boot_s: float, emit: Emit
    ) -> None:
        self.restarts = restarts
        self._well_for_s = well_for_s
        self._load = load
        self._clock = clock
        self._start_boot_s = start_boot_s
        self._emit = emit
        self._recovery: RecoveryWatch | None = None
        self._assessment = Assessment()
        self._awaited = _awaited_in(self._assessment)

    def begin(self, targets: Collection[str]) -> None:
        """Call it just before the injection."""
        self.restarts.ignore(targets)
        now_boot_s, before = self._start_boot_s + self._clock.now(), self._load.recent(BASELINE_S)
        self._recovery = RecoveryWatch(self._load, self._clock, now_boot_s, before, calm_s=self._well_for_s)

    @property
    def has_hurt(self) -> bool:
        return self._assessment.harm_began_s is not None

    def is_mitigated(self) -> bool:
        """Read the load's latest seconds, and say whether every route has been well for long enough after the harm."""
        assert self._recovery is not None
        had_hurt = self.has_hurt
        self._assessment = self._recovery.look()
        began_s = self._assessment.harm_began_s
        if began_s is None:
            return False
        if not had_hurt:
            self._emit("incident", state="harm", since_s=began_s - self._start_boot_s)
        if (awaited := _awaited_in(self._assessment)) != self._awaited:
            self._awaited = awaited
            self._emit("awaited", **awaited)
        return self._assessment.state is State.HEALTHY

    def end(self) -> None:
        """Call it just before what is left of the fault is reverted."""
        self.restarts.close()
        recovered_s = self._assessment.recovered_s
        if self.has_hurt and recovered_s is not None:
            self._emit("incident", state="mitigated", since_s=recovered_s - self._start_boot_s)
        else:
            self._emit("incident", state="expired")


def _awaited_in(assessment: Assessment) -> dict[str, list[str]]:
    """The fields of the event ``awaited``. A load without routes has none to name."""

    def routes_in(state: State) -> list[str]:
        return sorted(set(assessment.routes_in(state)) - {WHOLE_LOAD})

    return {"harmed": routes_in(State.HARMED), "unknown": routes_in(State.UNKNOWN)}
