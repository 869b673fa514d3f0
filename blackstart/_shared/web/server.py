"""The HTTP server of all our ports. Idle or slow callers neither use up the process's files, nor keep others out.

uvicorn has no deadline for a request, and accepts connections without end, so this module accepts them itself.
"""

from __future__ import annotations

import asyncio
import resource
import socket
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from types import FrameType
from typing import Any, Final, NamedTuple

import uvicorn
from starlette.applications import Starlette
from starlette.routing import Route
from starlette.types import ASGIApp, Message, Receive, Scope, Send

CONNECTIONS_MAX: Final = 512
SHARE_OF_FILES: Final = 8
"""One port gets an eighth of the files that the process may open."""
BACKLOG: Final = 2048
RETRY_S: Final = 0.1
END_S: Final = 5.0


class Limits(NamedTuple):
    """What a port allows its callers."""

    connections: int = CONNECTIONS_MAX
    request_s: float = 10.0
    """For the head of the first request, and again for each body."""
    answer_s: float = 60.0
    """For taking an answer, and sending the next head."""


class Caller:
    """One connection, from before its TLS handshake."""

    def __init__(self, connection: socket.socket, limits: Limits) -> None:
        self.connection = connection
        self.requests = 0
        """How many are being handled. Without one, it is idle."""
        self._limits = limits
        self._loop = asyncio.get_running_loop()
        self.since = self._loop.time()
        """When it became idle or busy."""
        self._idling = self._loop.call_later(limits.request_s, self.hang_up)

    def hang_up(self) -> None:
        """Whoever holds the socket sees its end, and closes it."""
        self._idling.cancel()
        with suppress(OSError):
            self.connection.shutdown(socket.SHUT_RDWR)

    async def serve(self, app: ASGIApp, scope: Scope, receive: Receive, send: Send) -> None:
        """Handle a request. The application may take any time; the caller may not."""
        body_by = self._loop.time() + self._limits.request_s
        is_whole = False

        async def receive_in_time() -> Message:
            nonlocal is_whole
            if is_whole:  # a stream waits for the caller to leave
                return await receive()
            with self._until(body_by):
                message = await receive()
            is_whole = not message.get("more_body")
            return message

        async def send_in_time(message: Message) -> None:
            with self._until(self._loop.time() + self._limits.answer_s):
                await send(message)

        with self._busy():
            await app(scope, receive_in_time, send_in_time)

    @contextmanager
    def _busy(self) -> Iterator[None]:
        self._idling.cancel()
        self.requests, self.since = self.requests + 1, self._loop.time()
        try:
            yield
        finally:
            self.requests, self.since = self.requests - 1, self._loop.time()
            if not self.requests:
                self._idling = self._loop.call_later(self._limits.answer_s, self.hang_up)

    @contextmanager
    def _until(self, deadline: float) -> Iterator[None]:
        timer = self._loop.call_at(deadline, self.hang_up)
        try:
            yield
        finally:
            timer.cancel()


class Server(uvicorn.Server):
    """Pass its ``run`` a listening socket. ``ready`` is called once it serves; ``settings`` are uvicorn's."""

    def __init__(
        self, app: ASGIApp, ready: Callable[[], None] = lambda: None, limits: Limits | None = None, **settings: Any
    ) -> None:
        async def in_time(scope: Scope, receive: Receive, send: Send) -> None:
            if scope["type"] == "http":
                await scope["state"]["caller"].serve(app, scope, receive, send)
            else:
                await app(scope, receive, send)

        # Unlike httptools, h11 limits the size of a head.
        fixed: dict[str, Any] = {"http": "h11", "ws": "none", "loop": "asyncio"}
        super().__init__(uvicorn.Config(in_time, access_log=False, server_header=False, **fixed, **settings))
        self._ready = ready
        self._limits = limits or Limits(connections=_connections_max())
        self._callers: list[Caller] = []
        self._greetings: set[asyncio.Task[None]] = set()

    async def startup(self, sockets: list[socket.socket] | None = None) -> None:
        await super().startup(sockets=[])
        for listener in sockets or ():
            listener.setblocking(False)
            listener.listen(BACKLOG)
            self._attend(listener)
        self._ready()

    def handle_exit(self, sig: int, frame: FrameType | None) -> None:
        """A second Ctrl-C would only cut the seconds of a shutdown short, and end it with a traceback."""
        super().handle_exit(sig, frame)
        self.force_exit = False

    async def shutdown(self, sockets: list[socket.socket] | None = None) -> None:
        for listener in sockets or ():
            asyncio.get_running_loop().remove_reader(listener)
        await super().shutdown(sockets)

    def _attend(self, listener: socket.socket) -> None:
        if listener.fileno() >= 0:
            asyncio.get_running_loop().add_reader(listener, self._accept, listener)

    def _accept(self, listener: socket.socket) -> None:
        """One in each turn of the loop, so that those that had to go are closed as fast as others come."""
        loop = asyncio.get_running_loop()
        try:
            connection, _ = listener.accept()
        except (BlockingIOError, ConnectionError):
            return
        except OSError:  # something else has used up the files
            loop.remove_reader(listener)
            loop.call_later(RETRY_S, self._attend, listener)
            return
        self._make_room()
        caller = Caller(connection, self._limits)
        self._callers.append(caller)
        greeting = loop.create_task(self._greet(caller))
        self._greetings.add(greeting)
        greeting.add_done_callback(self._greetings.discard)

    def _make_room(self) -> None:
        """The oldest idle caller goes, unless most are busy: so neither kind can crowd out the other."""
        self._callers = [one for one in self._callers if one.connection.fileno() >= 0]
        if len(self._callers) < self._limits.connections:
            return
        idle = [one for one in self._callers if not one.requests]
        busy = [one for one in self._callers if one.requests]
        oldest = min(busy if len(busy) > len(idle) else idle, key=lambda one: one.since)
        self._callers.remove(oldest)
        oldest.hang_up()

    async def _greet(self, caller: Caller) -> None:
        state = {**self.lifespan.state, "caller": caller}
        kind: Callable[..., asyncio.Protocol] = self.config.http_protocol_class
        protocol = partial(kind, config=self.config, server_state=self.server_state, app_state=state)
        with suppress(OSError):  # it has left already
            caller.connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with suppress(OSError):  # its handshake has failed, which closes it
            await asyncio.get_running_loop().connect_accepted_socket(protocol, caller.connection, ssl=self.config.ssl)


def _connections_max() -> int:
    files, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
    return CONNECTIONS_MAX if files < 0 else min(CONNECTIONS_MAX, files // SHARE_OF_FILES)


class BackgroundServer:
    """A :class:`Server` in a thread, on a listening socket, until :meth:`close`."""

    def __init__(self, name: str, routes: Sequence[Route], listener: socket.socket, **settings: Any) -> None:
        app = Starlette(routes=routes)
        self._listener = listener
        self._server = Server(app, log_level="error", lifespan="off", timeout_graceful_shutdown=1, **settings)
        self._thread = threading.Thread(target=self._server.run, args=([listener],), name=name, daemon=True)

    def start(self) -> None:
        self._thread.start()

    def close(self) -> None:
        """Stop the server, if it was started, and close its socket."""
        self._server.should_exit = True
        if self._thread.is_alive():
            self._thread.join(END_S)
        self._listener.close()
