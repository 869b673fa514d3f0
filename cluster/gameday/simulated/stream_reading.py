"""Reads the stream of the load's table in a simulated game day, over HTTP, through whichever router answers."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable

from chaos.faults.fields import TABLE
from cluster.gameday.evidence.stream import FINISH_S
from cluster.gameday.simulated.clock import HostClock
from cluster.gameday.simulated.traffic import ANSWER_S, SimTraffic
from cluster.sim.client import ErrorAnswer, NoAnswer, NoConnection, SimClient
from loadgen.dynamodb.streams.consumer import Call, Json
from loadgen.dynamodb.streams.recording import Recording
from reports.rundir import RunDir


def calls_by(clients: Iterable[SimClient]) -> Call:
    """Return a function that calls the API through a simulated client, switching to the next after each failure."""
    turns = deque(clients)

    async def call(target: str, body: Json) -> tuple[int, Json]:
        try:
            return 200, await turns[0].call(target, body, ANSWER_S)
        except (ErrorAnswer, NoConnection, NoAnswer) as error:
            turns.rotate(-1)
            return (error.status, error.body) if isinstance(error, ErrorAnswer) else (0, {})

    return call


class SimStreamReading:
    """Records the change stream of a simulated load's table, starting when it is constructed."""

    def __init__(self, traffic: SimTraffic, call: Call, run: RunDir) -> None:
        self._sim = traffic.sim
        self._run = run
        self._recording = Recording(call, TABLE, HostClock(traffic.sim).boot_ns)
        self._task = traffic.spawn(self._recording.run())

    def finish(self, check: Callable[[], None]) -> None:
        """Read the table's stream to its end, and write the records to the run directory."""
        self._recording.finish(FINISH_S)
        self._run.write_stream(self._sim.run(self._task, 2 * FINISH_S))
