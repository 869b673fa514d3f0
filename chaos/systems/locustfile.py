"""Runs a target file's locustfile as the load of a game day."""

from __future__ import annotations

import re
from collections.abc import Callable
from pathlib import Path

import msgspec

from blackstart.machine import Machine
from chaos.engine.system import Clock, Line, RunRecords
from chaos.planning.prepare import Prepared
from chaos.systems.file import OwnLoad
from chaos.systems.load import NOTHING_READ, CustomLoad, Launch
from chaos.systems.locust_control import LocustControl, Process
from loadgen.locustfile.messages import COMMAND
from reports.judges.checkers.application_writes import why_unproven
from reports.rundir.history import read_history

_IMPORTS = re.compile(rb"^\s*(from|import) +blackstart(\.| +import +)locust\b", re.MULTILINE)
_WRITES = re.compile(rb"(?<![\w.])(blackstart\.)?(locust\.)?write\(")


def declares_writes(own: OwnLoad, beside: Path) -> bool:
    """Whether a load's locustfile calls :func:`blackstart.locust.write`."""
    if not own.locustfile or not (beside / own.locustfile).is_file():
        return False
    source = (beside / own.locustfile).read_bytes()
    return bool(_IMPORTS.search(source) and _WRITES.search(source))


class LocustLoad(CustomLoad):
    """A locustfile beside the controller, or in each zone. It is also the last of the run's readings."""

    def __init__(
        self, own: OwnLoad, cluster: Machine, prepared: Prepared, records: RunRecords, clock: Clock, launch: Launch
    ) -> None:
        super().__init__(own, cluster, prepared, records, promises=None, password=None, launch=launch)
        run_s = prepared.playbook.safety.max_duration
        self._orders = msgspec.structs.replace(self._orders, unread_share=own.unread, run_s=run_s)
        self._awaits_proof = declares_writes(own, self._beside)
        self._records, self._clock = records, clock
        self._control: LocustControl | None = None

    def _command(self, own: OwnLoad) -> list[str]:
        return [*COMMAND, str(self._locustfile)]

    def _await_start(self) -> None:
        processes = [Process(driver, self._orders_in(zone), self._log(zone)) for zone, driver in self._drivers.items()]
        self._control = LocustControl(processes, self._records, self._clock)
        self._control.await_start()

    def died(self) -> str | None:
        return None if self._control is None else self._control.died()

    def in_vain(self) -> str | None:
        if self._control is None:
            return None
        if why := self._control.in_vain(self.statistics()):
            return why
        if not self._awaits_proof:
            return None
        why = why_unproven(read_history(self._history)[0])
        self._awaits_proof = bool(why)
        return f"the locustfile's writes do not prove themselves: {why}" if why else None

    def stop(self) -> list[str]:
        return [] if self._control is None else self._control.stop()

    def sweep(self, limit_s: float, check: Callable[[], None]) -> Line:
        if self._control is None or self.in_vain():
            return {**NOTHING_READ, "problems": []}
        return self._control.sweep(limit_s, check)

    def finish(self, check: Callable[[], None]) -> None:
        if self._control is not None:
            self._control.finish(check)
            self._control.quit(check)

    def close(self) -> None:
        if self._control is not None:
            self._control.close()
        super().close()
