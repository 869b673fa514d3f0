"""Pausing a run: no further action begins, and the rest of the schedule moves back by the length of the pause.

Active faults end on time, and stop conditions and ``safety.max-duration`` still apply: a pause never prolongs harm.
"""

from __future__ import annotations

import threading
from collections.abc import Generator
from pathlib import Path

from chaos.engine.system import Clock
from reports.rundir.events import Emit

PAUSED = "paused"
"""A run is paused while its directory has this file."""
LOOK_S = 0.2


class MethodPause:
    """Tracks the user's pauses of a run, which delay later actions. Pausing needs a run directory."""

    def __init__(self, run: Path | None, clock: Clock, emit: Emit) -> None:
        self._file = run and run / PAUSED
        self._clock = clock
        self._emit = emit
        self._since: float | None = None
        self._total_s = 0.0
        self._lock = threading.Lock()

    def look(self) -> float | None:
        """Poll the pause file, logging a pause or resume. Returns the total seconds paused; None while paused."""
        with self._lock:
            wanted = self._file is not None and self._file.exists()
            if wanted and self._since is None:
                self._since = self._clock.now()
                self._emit("note", text="paused: no further action begins until 'blackstart resume'")
            elif not wanted and self._since is not None:
                length_s, self._since = self._clock.now() - self._since, None
                self._total_s += length_s
                self._emit("note", text=f"resumed after {length_s:.1f} s")
            return None if wanted else self._total_s

    def until(self, moment: float) -> Generator[float, None, float]:
        """Yield wake-up times until a scheduled moment, postponed by any pauses, arrives. Returns the delay."""
        moved_s = 0.0
        yield moment
        while (total_s := self.look()) != moved_s:
            moved_s = moved_s if total_s is None else total_s
            yield self._clock.now() + LOOK_S if total_s is None else moment + moved_s
        return moved_s
