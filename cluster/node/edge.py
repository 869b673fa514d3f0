"""The HTTP edge of a router: connections, their deadlines, and answers in the order of the requests."""

from __future__ import annotations

import asyncio
import sys
from collections import deque
from collections.abc import Callable
from functools import partial
from heapq import nsmallest
from typing import cast

import msgspec

from cluster.node.pace import until_next_turn
from cluster.wire.http import HttpConnection, Request, failure_response
from cluster.world import ListeningSocket, World

REQUEST_TIMEOUT_S = 10.0
"""How long a request may take to arrive, once it has begun (slow loris)."""

ANSWER_TIMEOUT_S = 30.0
"""How long a request may go without its answer: longer than any operation's own deadlines, less than SDKs wait. Only a
defect of ours, or a node that hardly runs, gets that far; the client is told, so that it need not hang."""

IDLE_TIMEOUT_S = 300.0
EXPIRE_INTERVAL_S = 2.0
"""How often connections are held against these limits."""

PIPELINE_MAX = 64
"""Requests of one connection under way at once; beyond it we stop reading until some are answered."""

CONNECTIONS_MAX = 4096
EVICTED_AT_ONCE = 64
"""At the limit, the connections that have been idle longest make room: several, so that the search is rare."""

DRAIN_S = 2.0
DRAIN_BYTES_MAX = 32 * 1024 * 1024
"""How much longer a client is listened to, unheard, whose request was refused before its end."""

FAREWELL_S = 0.15
FAREWELLS_MAX = 10
"""A router that stops lets busy clients get one more answer, which tells them to connect anew; it waits so many times
as long for requests that are under way."""

Serve = Callable[[Request, Callable[[bytes], None]], None]
"""``serve(request, answer)``: ``answer(response_bytes)`` must be called once, at any later time. An empty response
closes the connection."""

GiveUp = Callable[[Request], bytes]
"""The answer to a request that got none in :data:`ANSWER_TIMEOUT_S`."""


class Slot(msgspec.Struct, eq=False):
    """A place in a connection's queue of answers. ``request`` is None where the answer is there already."""

    request: Request | None
    began_at: float
    keep_alive: bool
    answer: bytes | None = None


class EdgeConnection(asyncio.Protocol):
    """One client connection."""

    def __init__(self, edge: Edge) -> None:
        self._edge = edge
        self._http = HttpConnection()
        self._queue: deque[Slot] = deque()
        self._transport: asyncio.Transport | None = None
        self._paused = False
        self._choked = False  # the client does not read what it is sent
        self._closing = False
        self._draining = False
        self._drained = 0
        self._buffered = 0
        self._progress_at = 0.0
        self._half_closed = False
        self.active_at = edge.world.now()
        self._began_at = self.active_at

    @property
    def busy(self) -> bool:
        return bool(self._queue) or self._http.mid_request

    @property
    def idle(self) -> bool:
        """Whether closing the connection would lose neither a request nor an answer."""
        return not self.busy and self._transport is not None and not self._transport.get_write_buffer_size()

    def evict(self) -> None:
        self._edge.forget(self)
        if self._transport is not None:
            self._transport.close()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)  # uvloop's is one in all but ancestry
        if not self._edge.admit(self):
            self._transport.close()

    def connection_lost(self, exc: Exception | None) -> None:
        self._transport = None
        self._edge.forget(self)

    def eof_received(self) -> bool:
        """Handle a client's half-close: keep the connection open until its pending responses are sent."""
        self._closing = True
        self._half_closed = True
        if self._draining:
            return False
        self._flush()
        return bool(self._queue)

    def pause_writing(self) -> None:
        """Stop reading from a client that is not reading its responses, so that they cannot pile up."""
        self._choked = True
        self._buffered = sys.maxsize
        self._progress_at = self._edge.world.now()
        self._hold()

    def resume_writing(self) -> None:
        self._choked = False
        self._release()

    def _hold(self) -> None:
        if not self._paused and self._transport is not None and not self._transport.is_closing():
            self._paused = True
            self._transport.pause_reading()

    def _release(self) -> None:
        if self._paused and not self._choked and len(self._queue) < PIPELINE_MAX // 2:
            transport = self._transport
            if transport is not None and not transport.is_closing():
                self._paused = False
                transport.resume_reading()

    def data_received(self, data: bytes) -> None:
        if self._draining:
            self._drained += len(data)
            if self._drained > DRAIN_BYTES_MAX and self._transport is not None:
                self._transport.abort()
            return
        self.active_at = self._edge.world.now()
        was_mid_request = self._http.mid_request
        requests = self._http.feed(data)
        if requests or not was_mid_request:
            self._began_at = self.active_at
        interim = self._http.take_outgoing()
        if interim and self._transport is not None and not self._queue:
            self._transport.write(interim)
        for request in requests:
            slot = Slot(request, self.active_at, request.keep_alive)
            self._queue.append(slot)
            self._edge.serve(request, partial(self._answered, slot))
        if self._http.failure is not None:
            slot = Slot(None, self.active_at, keep_alive=False)
            self._queue.append(slot)
            self._answered(slot, failure_response(self._http.failure))
        if len(self._queue) >= PIPELINE_MAX:
            self._hold()

    def _answered(self, slot: Slot, answer: bytes) -> None:
        if slot.answer is not None:
            return  # it was given up before
        slot.answer = answer
        if self._edge.answered is not None and slot.request is not None:
            self._edge.answered(slot.request, answer, self._edge.world.now() - slot.began_at)
        if self._queue and self._queue[0] is slot:
            self._flush()

    def _flush(self) -> None:
        transport = self._transport
        if transport is None or transport.is_closing():
            self._queue.clear()
            return
        while self._queue and self._queue[0].answer is not None:
            slot = self._queue.popleft()
            transport.write(slot.answer or b"")
            if self._edge.delivered is not None and slot.request is not None and not self._half_closed:
                self._edge.delivered(slot.request, slot.answer or b"")
            if not (slot.keep_alive and slot.answer):
                self._queue.clear()
                self._closing = True
        if not self._closing or self._queue:
            self._release()
        elif self._http.failure is not None and not self._half_closed and transport.can_write_eof():
            # What the client is still sending would make the kernel reset the connection and lose our answer.
            transport.write_eof()
            self._draining = True
        else:
            transport.close()

    def _is_deaf(self, now: float) -> bool:
        """Whether the client has stopped reading: the write buffer has not shrunk within the request timeout."""
        size = self._transport.get_write_buffer_size() if self._transport is not None else 0
        if size < self._buffered:
            self._buffered, self._progress_at = size, now
        return now - self._progress_at > REQUEST_TIMEOUT_S

    def expire(self, now: float) -> bool:
        """Enforce timeouts: answer overdue requests, and close the connection if it is stalled or idle. Return whether
        a partly received request was cut off."""
        for slot in list(self._queue):
            if slot.answer is None and slot.request is not None and now - slot.began_at > ANSWER_TIMEOUT_S:
                self._answered(slot, self._edge.give_up(slot.request))
        # A client that sends a byte now and then is never idle: what counts is when its request began.
        stuck = self._http.mid_request and now - self._began_at > REQUEST_TIMEOUT_S
        idle = now - self.active_at > IDLE_TIMEOUT_S
        drained = self._draining and now - self.active_at > DRAIN_S
        deaf = self._choked and self._is_deaf(now)
        if self._transport is not None and (deaf or drained or (not self._queue and (stuck or idle))):
            self._transport.abort()  # a close would wait for what the client does not read
            return stuck
        return False


class Edge:
    """All client connections of a router."""

    def __init__(self, world: World, serve: Serve, give_up: GiveUp) -> None:
        self.world = world
        self.serve = serve
        self.give_up = give_up
        self.answered: Callable[[Request, bytes, float], None] | None = None
        """Told of each request, its answer and the seconds between them."""
        self.delivered: Callable[[Request, bytes], None] | None = None
        """Told of each answer that is written to a client who is still connected."""
        self.refused = 0
        self._server: ListeningSocket | None = None
        self._connections: dict[int, EdgeConnection] = {}

    @property
    def open_connections(self) -> int:
        return len(self._connections)

    async def start(self, port: int) -> None:
        self._server = await self.world.listen(port, lambda: EdgeConnection(self))
        self.keep_deadlines()

    async def stop(self) -> None:
        """Take no more connections, and leave no request without its answer."""
        if self._server is not None:
            self._server.close()
        serve = self.serve
        self.serve = lambda request, answer: serve(request._replace(keep_alive=False), answer)
        for _ in range(FAREWELLS_MAX if self._connections else 0):
            await self.world.sleep(FAREWELL_S)
            if not any(connection.busy for connection in self._connections.values()):
                return

    def keep_deadlines(self) -> None:
        """Start the task that enforces connection timeouts. Call this when listening without :meth:`start`."""
        self.world.spawn(self._expire_forever(), "edge-expire")

    def admit(self, connection: EdgeConnection) -> bool:
        """Take a new connection, unless the limit is reached and all others are busy."""
        if len(self._connections) >= CONNECTIONS_MAX:
            idle = [other for other in self._connections.values() if other.idle]
            for other in nsmallest(EVICTED_AT_ONCE, idle, key=lambda other: other.active_at):
                other.evict()
            if not idle:
                self.refused += 1
                return False
        self._connections[id(connection)] = connection
        return True

    def forget(self, connection: EdgeConnection) -> None:
        self._connections.pop(id(connection), None)

    async def _expire_forever(self) -> None:
        while True:
            await until_next_turn(self.world, EXPIRE_INTERVAL_S)
            now = self.world.now()
            cut_off = [connection.expire(now) for connection in list(self._connections.values())].count(True)
            if cut_off:
                self.world.event("requests-cut-off", count=cut_off)
