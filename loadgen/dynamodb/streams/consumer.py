"""Reads a stream as AWS tells applications to: every shard, each only once its parent is read to its end.

It has no clock and no connection of its own, so the same code reads real and simulated clusters.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any

TARGET = "DynamoDBStreams_20120810."
PASSING = ("LimitExceededException", "ThrottlingException", "InvalidSignatureException")
"""Retryable errors; a signature is refused by a router whose clock is wrong."""

Json = dict[str, Any]
Call = Callable[[str, Json], Awaitable[tuple[int, Json]]]
"""``call(target, body)``: status and body of the answer; status 0 where none came."""


class CallRefused(Exception):
    """A non-retryable error. ``kind`` is DynamoDB's name for it."""

    def __init__(self, kind: str, message: str) -> None:
        super().__init__(f"{kind}: {message}")
        self.kind = kind


async def ask(call: Call, target: str, body: Json) -> Json | None:
    """Make one API call and return its response, or None if it should be retried. Raises :class:`CallRefused`."""
    status, answer = await call(target, body)
    kind = str(answer.get("__type", "")).rpartition("#")[2]
    if 400 <= status < 500 and kind not in PASSING:
        raise CallRefused(kind, answer.get("message") or answer.get("Message") or "")
    return answer if status == 200 else None


@dataclass(slots=True)
class _Shard:
    id: str
    parent: str
    start: Json
    """How to get an iterator: behind the last record, once there was one."""
    iterator: str = ""
    done: bool = False


class Consumer:
    """Reads a DynamoDB stream from the iterator type ``start``, calling ``deliver(shard, record)`` once per record."""

    def __init__(self, call: Call, arn: str, deliver: Callable[[str, Json], None], start: str = "TRIM_HORIZON") -> None:
        self._call = call
        self._arn = arn
        self._deliver = deliver
        self._start = start
        self._shards: dict[str, _Shard] = {}
        self._status = ""
        self._outdated = True
        self.answered = True
        """Whether every call of the last poll was answered."""

    @property
    def ended(self) -> bool:
        """Whether the stream is disabled and read to its end."""
        return self._status == "DISABLED" and all(shard.done for shard in self._shards.values())

    def restart(self) -> None:
        """Discard the shard iterators, so that reading resumes from the checkpoints, as after an application crash."""
        for shard in self._shards.values():
            shard.iterator = ""

    async def poll(self) -> int:
        """Deliver a page of each shard whose parent is done; return the record count. Raises :class:`CallRefused`."""
        self.answered = True
        if self._outdated:
            await self._describe()
        count = 0
        for shard in list(self._shards.values()):
            parent = self._shards.get(shard.parent)
            if not shard.done and (parent is None or parent.done):
                count += await self._read(shard)
        return count

    async def _ask(self, operation: str, body: Json) -> Json | None:
        answer = await ask(self._call, TARGET + operation, body)
        self.answered = self.answered and answer is not None
        return answer

    async def _describe(self) -> None:
        request, found = {"StreamArn": self._arn}, []
        while True:
            answer = await self._ask("DescribeStream", request)
            if answer is None:
                return
            described = answer["StreamDescription"]
            found += described["Shards"]
            if "LastEvaluatedShardId" not in described:
                break
            request["ExclusiveStartShardId"] = described["LastEvaluatedShardId"]
        # Shards that are born later are read whole, wherever the first ones began.
        start = {"ShardIteratorType": "TRIM_HORIZON" if self._shards else self._start}
        for shard in found:
            self._shards.setdefault(shard["ShardId"], _Shard(shard["ShardId"], shard.get("ParentShardId", ""), start))
        self._status = described["StreamStatus"]
        self._outdated = self._status not in ("ENABLED", "DISABLED")

    async def _read(self, shard: _Shard) -> int:
        if not shard.iterator:
            given = await self._ask("GetShardIterator", {"StreamArn": self._arn, "ShardId": shard.id, **shard.start})
            if given is None:
                return 0
            shard.iterator = given["ShardIterator"]
        try:
            page = await self._ask("GetRecords", {"ShardIterator": shard.iterator})
        except CallRefused as refused:
            if refused.kind != "ExpiredIteratorException":
                raise
            shard.iterator, page = "", None
        if page is None:
            return 0
        for record in page["Records"]:
            self._deliver(shard.id, record)
            number = record["dynamodb"]["SequenceNumber"]
            shard.start = {"ShardIteratorType": "AFTER_SEQUENCE_NUMBER", "SequenceNumber": number}
        shard.iterator = page.get("NextShardIterator") or ""
        if not shard.iterator:
            shard.done = self._outdated = True
        return len(page["Records"])
