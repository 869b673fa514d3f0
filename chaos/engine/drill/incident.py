"""Follows a drill's incident from its injection to its end, and writes each step to the timeline."""

from __future__ import annotations

from collections.abc import Collection

from chaos.engine.drill.recovery import RecoveryWatch, usual_in
from chaos.engine.drill.restarts import RestartWatch
from chaos.engine.system import Clock, Load
from reports.rundir.events import Emit

BASELINE_S = 120.0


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

    def begin(self, targets: Collection[str]) -> None:
        """Call it just before the injection."""
        self.restarts.ignore(targets)
        usual = usual_in(self._load.recent(BASELINE_S))
        self._recovery = RecoveryWatch(usual, self._start_boot_s + self._clock.now(), self._well_for_s)

    @property
    def has_hurt(self) -> bool:
        return self._recovery is not None and self._recovery.harm_began is not None

    def is_mitigated(self) -> bool:
        """Read the load's latest seconds, and say whether it has been well for long enough after its harm."""
        assert self._recovery is not None
        had_hurt = self.has_hurt
        self._recovery.take(self._load.recent(self._recovery.needs_s))
        if not had_hurt and self._recovery.harm_began is not None:
            self._emit("incident", state="harm", since_s=self._recovery.harm_began - self._start_boot_s)
        return self._recovery.is_mitigated

    def end(self) -> None:
        """Call it just before what is left of the fault is reverted."""
        assert self._recovery is not None
        self.restarts.close()
        if self._recovery.is_mitigated:
            self._emit("incident", state="mitigated", since_s=self._recovery.well_since - self._start_boot_s)
        else:
            self._emit("incident", state="expired")
