"""A leader's view of its group's rows for one term, for work that goes on beside the writes."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from typing import Any, TypeVar

from cluster.core.regions.versions import VERSION, ItemUpdate, Rows, version_of
from cluster.node.replicas.host import ReplicaHost
from cluster.node.replicas.replica import Replica
from cluster.node.storage.range_reads import read_rows

RETRY_S = 0.1

T = TypeVar("T")
Found = dict[bytes, bytes | None]


class Over(Exception):
    """Raised when a leader's term ends: the replica no longer leads, or its ballot or regions have changed."""


class NotServing(Exception):
    """Raised when a replica cannot process commands at the moment, for example without a valid lease."""


async def decide(host: ReplicaHost, replica: Replica, keys: Sequence[bytes], act: Callable[[Found], T]) -> T:
    """Run ``act`` as an atomic read-modify-write over rows, including uncommitted state. Return its result once all
    that it read and wrote is committed. Raises :class:`NotServing`."""
    proposer = replica.proposer
    decided: asyncio.Future[tuple[str, Any]] = asyncio.get_running_loop().create_future()

    def done(code: str, result: Any) -> None:
        if not decided.done():
            decided.set_result((code, result))

    def attempt() -> None:
        if proposer.admits(done) and (found := proposer.gather(keys, attempt)) is not None:
            proposer.after_proposals(keys, act(dict(zip(keys, found, strict=True))), done)
            if proposer.batch_due:
                host.touch(replica)

    attempt()
    code, result = await decided
    if code:
        raise NotServing(code)
    return result  # type: ignore[no-any-return]


def propose(replica: Replica, rows: Rows) -> None:
    """Add rows to the leader's write batch. The caller waits for the commit by other means."""
    if rows:
        replica.proposer.write(rows, lambda code: None)


class Term:
    """Access to a group's rows while a replica leads under one ballot with the same regions. Methods retry through a
    lapsed lease or a failed leadership transfer, and raise :class:`Over` when the term ends."""

    def __init__(self, host: ReplicaHost, replica: Replica) -> None:
        stream = replica.proposer.stream
        assert stream is not None
        assert stream.own is not None, "only of a table that is global, or was"
        self.host = host
        self.replica = replica
        self.own, self.links = stream.own, stream.links
        self._began = replica.group.ballot, stream

    @property
    def lasts(self) -> bool:
        replica = self.replica
        same = (replica.group.ballot, replica.proposer.stream) == self._began
        return same and replica.leading and not replica.closed and replica.split is None

    async def sleep(self, seconds: float) -> None:
        await self.host.world.sleep(seconds)
        if not self.lasts:
            raise Over

    async def decide(self, keys: Sequence[bytes], act: Callable[[Found], T]) -> T:
        while self.lasts:
            try:
                results = await decide(self.host, self.replica, keys, lambda found: [act(found)] if self.lasts else [])
            except NotServing:
                await self.sleep(RETRY_S)
            else:
                if results:
                    return results[0]
        raise Over

    async def updates(self, keys: Sequence[bytes]) -> list[ItemUpdate]:
        """Items and tombstones as another region would be sent them, once they are committed."""
        found = await self.decide([*keys, *(VERSION + key for key in keys)], dict)
        versions = ((key, version_of(found[key], found[VERSION + key])) for key in keys)
        return [ItemUpdate(key, found[key], version) for key, version in versions if version is not None]

    async def write(self, rows: Rows) -> None:
        while self.lasts:
            if not rows or not await self.replica.write(rows):
                return
            await self.sleep(RETRY_S)
        raise Over

    async def keys(self, start: bytes, end: bytes) -> tuple[list[bytes], bytes | None]:
        """Return the first page of applied keys in a range, and the key to continue from (None at the end)."""
        while self.lasts:
            page = await read_rows(self.host, self.replica, start, end) if self.replica.serving else None
            if page is not None:
                return [key for key, _ in page[0]], page[1]
            await self.sleep(RETRY_S)
        raise Over
