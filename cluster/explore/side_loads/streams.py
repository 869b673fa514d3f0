"""The explored table's stream: consumed under faults, read again at the end, and compared with the history."""

from __future__ import annotations

import asyncio
from typing import Final

from cluster.explore.database import TABLE, SimulatedDatabase
from cluster.explore.side_loads.router_calls import RouterCalls
from cluster.gameday.checks import stream
from loadgen.dynamodb.streams.recording import Recording
from reports.judges.checkers.evidence import NOTHING_TO_CHECK, History
from reports.rundir import CheckResult
from reports.rundir.streams import StreamReadings

FINISH_S: Final = 120.0
LOST: Final = "lost before they could be archived"


class Streaming:
    """Runs consumers of the table's change stream outside any node, and checks their records against the history."""

    def __init__(self, database: SimulatedDatabase) -> None:
        self._database = database
        self._recording = Recording(RouterCalls(database.sim, database.nodes), TABLE, database.now_ns)
        self._task: asyncio.Task[StreamReadings]
        self.read: StreamReadings | None = None

    def start(self) -> None:
        self._task = self._database.sim.loop.create_task(self._recording.run())

    def judge(self, history: History) -> list[CheckResult]:
        """Check the stream, up to a reported gap if the archive has one. Advances time."""
        sim = self._database.sim
        self._recording.finish(FINISH_S)
        read = self.read = sim.run(self._task, 2 * FINISH_S)
        result = stream.check(history, read)
        told = all(LOST in each.error for each in read.readings if each.error) and sim.count("archive-restarted")
        # Under a light load the only acknowledged writes may be deletes of missing items.
        empty = result.why == NOTHING_TO_CHECK and self._database.acknowledged() == self._database.succeeded["delete"]
        return [] if result.result == "unknown" and (told or empty) else [result]
