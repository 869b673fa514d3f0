"""Reads the stream of the load's table on a real cluster, from the controller, through whichever router answers."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable
from concurrent.futures import Future, wait

from chaos.faults.fields import TABLE
from cluster.runtime.base import Cluster
from loadgen.dynamodb.streams.consumer import Call, Json
from loadgen.dynamodb.streams.recording import Recording
from loadgen.dynamodb.table import Admin, TableFailed
from reports.rundir import RunDir
from reports.rundir.clock import boot_ns
from reports.rundir.streams import StreamReadings

FINISH_S = 60.0
LOOK_S = 0.2


def calls_to(cluster: Cluster, region: str) -> Call:
    """Return an async function that calls a region's DynamoDB API. It blocks, so it needs its own event loop."""
    urls = [url for az, url in cluster.endpoints.items() if cluster.topology.region_of(az) == region]
    admin = Admin(urls, cluster.access_key, cluster.secret_key, region)

    async def call(target: str, body: Json) -> tuple[int, Json]:
        try:
            return admin.call(target, body)
        except TableFailed:
            return 0, {}

    return call


class StreamReading:
    """Records the change stream of the load's table in the background, starting when it is constructed."""

    def __init__(self, cluster: Cluster, run: RunDir) -> None:
        self._run = run
        self._recording = Recording(calls_to(cluster, cluster.region), TABLE, boot_ns)
        self._read: Future[StreamReadings] = Future()
        threading.Thread(target=self._consume, name="stream-consumer", daemon=True).start()

    def _consume(self) -> None:
        try:
            self._read.set_result(asyncio.run(self._recording.run()))
        except Exception as error:
            self._read.set_exception(error)

    def finish(self, check: Callable[[], None]) -> None:
        """Read the table's stream to its end, and write the records to the run directory."""
        self._recording.finish(FINISH_S)
        while not wait([self._read], LOOK_S).done:
            check()
        self._run.write_stream(self._read.result())

    def close(self) -> None:
        self._recording.finish(0.0)
