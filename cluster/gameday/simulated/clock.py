"""The clock and event log of a simulated game day, both independent of the host machine."""

from __future__ import annotations

import heapq
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, Final

import msgspec

from chaos.engine.stop import StopRequest
from chaos.engine.system import RunLog, Work
from cluster.sim.simulation import NodeBug, Simulation
from reports.rundir import Event, RunDir
from reports.rundir.events import unchecked

START_BOOT_S: Final = 1000.0
"""The simulated host's boot clock at the start of the run; reports subtract it."""
SLICE_S: Final = 0.25
"""Interval between checks for a stop request."""
LOOK_S: Final = 0.5
"""Interval between steady-state checks."""

_encode = msgspec.json.Encoder(enc_hook=str).encode


class HostClock:
    """The virtual clock that the controller and the clients share in a simulation. It has no skew."""

    def __init__(self, sim: Simulation) -> None:
        self._loop = sim.loop

    def boot_s(self) -> float:
        return START_BOOT_S + self._loop.now_s

    def boot_ns(self) -> int:
        return round((START_BOOT_S + self._loop.now_s) * 1e9)


class VirtualLog:
    """Writes ``events.jsonl`` as :class:`reports.rundir.EventLog` does, at virtual times."""

    def __init__(self, path: Path, sim: Simulation) -> None:
        self._file = path.open("xb")
        self._sim = sim

    def append(self, event: str, **fields: Any) -> Event:
        """Append an event to the timeline with the current virtual time, and return the written record."""
        now = self._sim.now
        times = {"t": round(now, 6), "boot": round(START_BOOT_S + now, 6), "wall": round(self._sim.epoch_s + now, 6)}
        line = unchecked({**times, "event": event, **fields})
        self._file.write(_encode(line) + b"\n")
        self._file.flush()
        return line

    def close(self) -> None:
        self._file.close()


class VirtualTime:
    """The clock and scheduler of a simulated run. Virtual time passes only during a wait."""

    def __init__(self, sim: Simulation, stop: StopRequest) -> None:
        self._sim = sim
        self._stop = stop
        self._looks: list[Callable[[], None]] = []

    def begin(self, run: RunDir) -> tuple[RunDir, RunLog]:
        return RunDir(run.path, START_BOOT_S), VirtualLog(run.events, self._sim)

    def now(self) -> float:
        return self._sim.now

    def sleep(self, seconds: float) -> None:
        """Advance virtual time, evaluating stop conditions and continuous probes, as no thread monitors them."""
        self._sleep_until(self._sim.now + seconds)

    def _sleep_until(self, end: float) -> None:
        while self._sim.now < end - 1e-9:
            self._advance(min(LOOK_S, end - self._sim.now))
            for look in self._looks:
                look()

    def _advance(self, seconds: float) -> None:
        end = self._sim.now + seconds
        while self._sim.now < end - 1e-9:
            self._stop.check()
            self.pause(min(SLICE_S, end - self._sim.now))

    def pause(self, seconds: float) -> None:
        try:
            self._sim.run_for(seconds)
        except NodeBug:
            self._stop.hurry.set()  # skip verification: after a crash in node code, responses prove nothing
            raise

    def carry_out(self, works: Sequence[Work]) -> None:
        """Run all tasks cooperatively in this thread. Ties resume in the order in which they were scheduled."""
        due = [(next(work), number, work) for number, work in enumerate(works)]
        heapq.heapify(due)
        asked = len(due)
        while due:
            when, _, work = heapq.heappop(due)
            self._sleep_until(when)
            moment = next(work, None)
            if moment is not None:
                asked += 1
                heapq.heappush(due, (moment, asked, work))

    def keep_looking(self, look: Callable[[], None]) -> Callable[[], None]:
        self._looks.append(look)
        return lambda: None
