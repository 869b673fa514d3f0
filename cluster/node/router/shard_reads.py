"""How a router reads a shard.

An open shard is read from the leader of its partition by the cached route, so consumers go on while the control plane
is away. That is asked only about a shard that may have closed, or whose leader lacks the log: it names the shard's end,
and the nodes that may have its records.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, cast

import msgspec

from cluster.api.streams import DESCRIBE_SHARD, Cursor, RecordPage, ShardPlace, StreamName
from cluster.core.access.directory import KEY_DISABLED, key_disabled
from cluster.core.errors import ApiError
from cluster.core.keys import KeySchema
from cluster.core.streams.records import ELSEWHERE, LOST, RETENTION_S, TRIMMED, Page, Position, Read
from cluster.core.streams.shards import sequence_number
from cluster.node import calls
from cluster.node.router.dispatch import Dispatch, unavailable
from cluster.node.rpc import Rpc, RpcError

if TYPE_CHECKING:
    from cluster.api.operation import Services
    from cluster.node.routes import CachedTable, Routes

READ_TIMEOUT_S = 1.0
TOO_OLD = "The operation attempted to read past the oldest stream record in a shard."

_page = msgspec.msgpack.Decoder(Page)


class ShardReads:
    """Implements :class:`cluster.api.streams.Shards` for one request."""

    def __init__(self, services: Services, dispatch: Dispatch, routes: Routes, rpc: Rpc) -> None:
        self._dispatch = dispatch
        self._routes = routes
        self._services = services
        self._rpc = rpc

    async def find(self, stream: StreamName, shard: int) -> ShardPlace:
        answer = await self._services.control(DESCRIBE_SHARD, {**stream.request, "shard": shard})
        return msgspec.convert(answer["place"], ShardPlace)

    async def end(self, stream: StreamName, place: ShardPlace) -> Position:
        if place.shard.last is not None:
            return Position(place.shard.last + 1)
        return (await self._ask_each(place.nodes, Read(place.table, place.shard.group, stream.id, None))).position

    async def read(self, cursor: Cursor, limit: int) -> RecordPage:
        horizon_ms = int((self._services.wall() - RETENTION_S) * 1000)
        since_ms = cursor.since_ms and max(cursor.since_ms, horizon_ms)
        read = Read("", cursor.group, cursor.stream.id, cursor.position, limit, since_ms)
        last = None
        led = await self._from_leader(cursor.stream, read)
        if led is not None:
            key, page = led
        else:
            place = await self.find(cursor.stream, cursor.shard)
            key, last = place.key, place.shard.last
            page = await self._from_any(place, read._replace(table=place.table, group=place.shard.group, last=last))
        if page.gap == LOST:
            raise _lost(cursor, page.position if last is None else min(page.position, Position(last + 1)))
        if page.gap or (page.records and page.records[0].wall_ms < horizon_ms):
            raise ApiError("TrimmedDataAccessException", TOO_OLD)
        slot, at = page.position
        ended = last is not None and slot > last
        return RecordPage(
            key, page.records, None if ended else cursor._replace(slot=slot, place=at, since_ms=page.since_ms)
        )

    async def _from_leader(self, stream: StreamName, read: Read) -> tuple[KeySchema, Page] | None:
        """Read stream records from a shard's leader; None if the shard may be closed or the leader lacks them."""
        try:
            table = cast("CachedTable", await self._services.table(stream.table))
        except ApiError as error:
            if error.kind != "ResourceNotFoundException":
                raise
            return None
        start = await self._routes.start_of(table, read.group)
        if start is None:
            return None
        read = read._replace(table=table.table.name)
        page: Page = await self._dispatch.ask_leader(table, start, calls.STREAM_READ_LED, read, Page, again=True)
        return (table.schema.key, page) if page.open and not page.gap else None

    async def _from_any(self, place: ShardPlace, read: Read) -> Page:
        assert read.position is not None
        if read.last is not None and read.position.slot > read.last:
            return Page([], read.position)
        page = await self._ask_each(place.nodes, read)
        if page.gap == TRIMMED and read.since_ms:  # the caller asked for the oldest that there is
            return await self._from_any(place, read._replace(position=page.position))
        return page

    async def _ask_each(self, nodes: list[str], read: Read) -> Page:
        """Ask nodes in turn for a gapless page of stream records. Records count as gone only if all nodes agree."""
        gaps = []
        for node in nodes:
            try:
                page: Page = await self._rpc.start(node, calls.STREAM_READ, read, READ_TIMEOUT_S, _page)
            except RpcError as error:
                if error.code == KEY_DISABLED:
                    raise key_disabled(error.detail) from None
                continue
            if not page.gap:
                return page
            if page.gap != ELSEWHERE:
                gaps.append(page)
        if not gaps or len(gaps) < len(nodes):
            raise unavailable()
        return min(gaps, key=lambda page: page.position)


def _lost(cursor: Cursor, resumes: Position) -> ApiError:
    first, then = (sequence_number(cursor.shard, position) for position in (cursor.position, resumes))
    return ApiError(
        "TrimmedDataAccessException",
        f"The records from sequence number {first} on were lost before they could be archived. "
        f"To go on without them, get an iterator AT_SEQUENCE_NUMBER {then}.",
    )
