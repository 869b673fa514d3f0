"""Reads the change stream of the load's table twice, and records both readings for checking.

One consumer follows it through all faults, and starts again from its checkpoints now and then. At the end the stream is
disabled, so that it has an end to be read to, and a second consumer reads all of it from the beginning.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import suppress
from zlib import crc32

import msgspec

from loadgen.dynamodb.streams.consumer import Call, CallRefused, Consumer, Json, ask
from reports.rundir.streams import Delivery, Reading, StreamReadings

POLL_S = 0.2
RESTART_POLLS = 15


def value_of(image: Json | None) -> str | None:
    """The value ID that histories use for a stream's item image, or the image's checksum if it has no ID."""
    if image is None:
        return None
    return image.get("v", {}).get("S") or f"#{crc32(msgspec.json.encode(image, order='sorted')):08x}"


class Recording:
    """Reads the load table's stream twice and records it for checking. ``now_ns`` is the history's clock."""

    def __init__(self, call: Call, table: str, now_ns: Callable[[], int]) -> None:
        self._call = call
        self._table = table
        self._now_ns = now_ns
        self._deadline_ns: int | None = None
        self._disabled = False

    def finish(self, limit_s: float) -> None:
        """Signal that writes have ended; :meth:`run` returns within about ``limit_s``."""
        self._deadline_ns = self._now_ns() + int(limit_s * 1e9)

    async def run(self) -> StreamReadings:
        return StreamReadings(table=self._table, readings=[await self._read("live"), await self._read("replay")])

    async def _read(self, name: str) -> Reading:
        records: list[Delivery] = []

        def deliver(shard: str, record: Json) -> None:
            change = record["dynamodb"]
            old, new = value_of(change.get("OldImage")), value_of(change.get("NewImage"))
            records.append(
                Delivery(self._now_ns(), shard, change["SequenceNumber"], change["Keys"]["pk"]["S"], old, new)
            )

        try:
            error = None if await self._consume(deliver) else "timed out before the end of the stream"
        except CallRefused as refused:
            error = str(refused)
        return Reading(consumer=name, records=records, error=error)

    async def _consume(self, deliver: Callable[[str, Json], None]) -> bool:
        consumer, polls = None, 0
        while self._deadline_ns is None or self._now_ns() < self._deadline_ns:
            if self._deadline_ns is not None and not self._disabled:
                await self._disable()
            if consumer is None and (table := await self._describe()) is not None:
                consumer = Consumer(self._call, table["LatestStreamArn"], deliver)
            count = 0
            if consumer is not None:
                count = await consumer.poll()
                if consumer.ended:
                    return True
                polls += 1
                if polls % RESTART_POLLS == 0 and not self._disabled:
                    consumer.restart()
            if not (count and self._disabled):
                await asyncio.sleep(POLL_S)
        return False

    async def _describe(self) -> Json | None:
        answer = await ask(self._call, "DescribeTable", {"TableName": self._table})
        return answer["Table"] if answer is not None else None

    async def _disable(self) -> None:
        request = {"TableName": self._table, "StreamSpecification": {"StreamEnabled": False}}
        with suppress(CallRefused):  # the table is busy, or the answer to an earlier request was lost
            await ask(self._call, "UpdateTable", request)
        table = await self._describe()
        self._disabled = table is not None and "StreamSpecification" not in table
