"""Plays the surge of a drill: a driver of its own requests the load's URLs, for as long as the incident lasts.

Its requests stay out of the run's history, whose harm is that of the usual customers.
"""

from __future__ import annotations

import json
import tempfile
from collections.abc import Sequence
from contextlib import ExitStack, closing
from pathlib import Path

from blackstart._shared import timekeeping
from blackstart.capabilities import Damage
from blackstart.change import Effect
from blackstart.fault import Spec
from chaos.engine.system import Faults, Injection
from chaos.systems.load import CustomLoad
from reports.judges.words.rehearsals import SURGE
from reports.rundir.clock import boot_s
from reports.rundir.tail import Tail

FIRST_SECONDS_S = 10.0
LOOK_S = 0.25


class WithCrowds:
    """A system's faults, and surges as one more."""

    def __init__(self, faults: Faults, load: CustomLoad) -> None:
        self._faults = faults
        self._load = load

    def preflight(self, kind: str, spec: Spec) -> None:
        if kind != SURGE:
            self._faults.preflight(kind, spec)

    def prepare(self, kind: str, fault_id: str, spec: Spec) -> Injection:
        if kind == SURGE:
            return Crowd(self._load, spec.options["rate"], spec.options["ramp"])
        return self._faults.prepare(kind, fault_id, spec)

    def close(self) -> None:
        self._faults.close()


class Crowd:
    """The further visitors of one surge. Their driver ends with this process, so it needs no journal."""

    damage: Sequence[Damage] = ()
    no_path: Sequence[str] = ()

    def __init__(self, load: CustomLoad, rate: float, ramp_s: float) -> None:
        self._load = load
        self._rate, self._ramp_s = rate, ramp_s
        self._ending = ExitStack()
        self._statistics = Path()

    def inject(self) -> str:
        directory = Path(self._ending.enter_context(tempfile.TemporaryDirectory(prefix="blackstart-")))
        self._statistics = self._ending.enter_context(self._load.more_visitors(directory, self._rate, self._ramp_s))
        return f"{self._rate:g} more requests a second"

    def verify(self) -> Effect:
        deadline_s = boot_s() + FIRST_SECONDS_S
        while not (sent := self._sent()) and boot_s() < deadline_s:
            timekeeping.sleep(LOOK_S)
        return Effect("confirmed" if sent else "not-confirmed", f"{sent:,} further requests were sent at first")

    def _sent(self) -> int:
        with closing(Tail(self._statistics)) as statistics:
            return sum(json.loads(line)["sent"] for line in statistics.lines())

    def heal(self) -> None:
        self._ending.close()
