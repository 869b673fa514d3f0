"""The admin API of an embedded cluster's process (not of a node): token-authenticated JSON over HTTP on loopback.

Requests wait until the process takes them (:meth:`Desk.take`): what they ask for may take simulated time, and so cannot
be done while the simulation runs.
"""

from __future__ import annotations

import asyncio
import hmac
from collections import deque
from collections.abc import Callable, Mapping
from typing import Any, Final, NamedTuple

import msgspec

from cluster.embedded.pace import RealPace
from cluster.embedded.sockets import LOOPBACK, Listener
from cluster.sim.loop import SimLoop
from cluster.wire.http import HttpConnection, Request, failure_response, response

BODY_BYTES_MAX: Final = 32 * 1024 * 1024
"""Seed files and snapshots come in one request."""
_encode = msgspec.json.Encoder(enc_hook=str).encode


class Text(NamedTuple):
    """An HTTP response body that is sent as it is, not encoded as JSON."""

    content_type: str
    body: bytes


class WaitingRequest(NamedTuple):
    """A queued HTTP request to the admin API. ``answer(status, value)`` must be called once."""

    method: str
    path: str
    body: bytes
    answer: Callable[[int, Any], None]


class Desk:
    """An HTTP listener that authenticates and queues admin requests. ``open_paths`` need no token."""

    def __init__(
        self,
        loop: SimLoop,
        pace: RealPace,
        token: str,
        *,
        port: int = 0,
        address: str = LOOPBACK,
        open_paths: tuple[str, ...] = (),
    ) -> None:
        self.token = token
        self.open_paths = open_paths
        self._waiting: deque[WaitingRequest] = deque()
        self._listener = Listener(loop, pace, port, lambda: _Visitor(self), address)
        self.port = self._listener.port

    def __bool__(self) -> bool:
        """Whether any request is queued."""
        return bool(self._waiting)

    def take(self) -> WaitingRequest:
        """Remove and return the oldest queued request."""
        return self._waiting.popleft()

    def put(self, asked: WaitingRequest) -> None:
        self._waiting.append(asked)

    def admits(self, headers: Mapping[str, str]) -> bool:
        """Whether a request has the bearer token. Browsers never add one by themselves, which prevents CSRF."""
        given = headers.get("authorization", "").encode("latin-1", "replace")
        return hmac.compare_digest(given, f"Bearer {self.token}".encode())


class _Visitor(asyncio.Protocol):
    """An HTTP connection to the admin API; responses are in order because clients wait for each one."""

    def __init__(self, desk: Desk) -> None:
        self._desk = desk
        self._http = HttpConnection(BODY_BYTES_MAX)
        self._transport: Any = None

    def connection_made(self, transport: Any) -> None:
        self._transport = transport

    def data_received(self, data: bytes) -> None:
        for request in self._http.feed(data):
            self._ask(request)
        if interim := self._http.take_outgoing():
            self._transport.write(interim)
        if self._http.failure is not None:
            self._transport.write(failure_response(self._http.failure))
            self._transport.close()

    def _ask(self, request: Request) -> None:
        path = request.target.partition("?")[0]

        def answer(status: int, value: Any) -> None:
            text = value if isinstance(value, Text) else Text("application/json", _encode(value))
            head = {"Content-Type": text.content_type, "Cache-Control": "no-store"}
            self._transport.write(response(status, head, text.body, keep_alive=request.keep_alive))
            if not request.keep_alive:
                self._transport.close()

        if path not in self._desk.open_paths and not self._desk.admits(request.headers):
            answer(401, {"error": "this needs the header 'Authorization: Bearer TOKEN'"})
            return
        self._desk.put(WaitingRequest(request.method, path, request.body, answer))
