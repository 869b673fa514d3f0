"""Real sockets on a simulation's event loop: what asyncio's own loop has for ``create_server``, for loopback only."""

from __future__ import annotations

import asyncio
import contextlib
import errno
import selectors
import socket
import struct
from collections.abc import Callable
from typing import Any, Final

from cluster.embedded.pace import RealPace
from cluster.sim.loop import SimLoop

LOOPBACK: Final = "127.0.0.1"
RECEIVE_BYTES: Final = 64 * 1024
"""Each read allocates this much. From 128 KiB on, the C library may ask the kernel for it every time."""
BACKLOG: Final = 256
BUFFERED_MAX: Final = 1024 * 1024
"""Beyond this many bytes that the other side has not taken the protocol is told to pause."""
NO_FILES: Final = (errno.EMFILE, errno.ENFILE)
REST_S: Final = 0.1
"""How long a port rests that could not accept, because there are no more file descriptors."""
_RESET: Final = struct.pack("ii", 1, 0)

Protocol = Any
"""An ``asyncio.Protocol``; what is called on it is there."""


class SocketTransport(asyncio.Transport):
    """An asyncio transport for a real socket on the simulator's loop. Its protocol runs in the harness context."""

    def __init__(self, loop: SimLoop, pace: RealPace, sock: socket.socket, protocol: Protocol) -> None:
        super().__init__({"peername": sock.getpeername(), "sockname": sock.getsockname()})
        self._loop = loop
        self._pace = pace
        self._sock = sock
        self._protocol = protocol
        self._outgoing = bytearray()
        self._reading = True
        self._ended = False
        """The other side sends no more."""
        self._closing = False
        self._lost = False
        self._choked = False
        loop.call_soon(protocol.connection_made, self, context=loop.harness)
        loop.call_soon(self._watch, context=loop.harness)

    def _watch(self) -> None:
        """Poll the socket for just those read and write events that the transport can handle now."""
        if self._lost:
            return
        events = selectors.EVENT_READ if self._reading and not self._ended and not self._closing else 0
        events |= selectors.EVENT_WRITE if self._outgoing else 0
        if events:
            self._pace.watch(self._sock, events, self._ready)
        else:
            self._pace.forget(self._sock)

    def _ready(self, events: int) -> None:
        if events & selectors.EVENT_WRITE and not self._lost:
            self._send()
        if events & selectors.EVENT_READ and not self._lost and self._reading:
            self._receive()

    def _receive(self) -> None:
        try:
            data = self._sock.recv(RECEIVE_BYTES)
        except (BlockingIOError, InterruptedError):
            return
        except OSError as error:
            self._lose(error)
            return
        if data:
            self._protocol.data_received(data)
            return
        self._ended = True
        if self._protocol.eof_received():
            self._watch()
        else:
            self.close()

    def _send(self) -> None:
        try:
            sent = self._sock.send(self._outgoing)
        except (BlockingIOError, InterruptedError):
            return
        except OSError as error:
            self._lose(error)
            return
        del self._outgoing[:sent]
        if self._choked and len(self._outgoing) < BUFFERED_MAX // 4:
            self._choked = False
            self._protocol.resume_writing()
        if not self._outgoing:
            if self._closing:
                self._lose(None)
            else:
                self._watch()

    def write(self, data: bytes | bytearray | memoryview) -> None:
        if self._closing or self._lost or not data:
            return
        if not self._outgoing:  # as nearly always: the kernel takes all of it
            try:
                sent = self._sock.send(data)
            except (BlockingIOError, InterruptedError):
                sent = 0
            except OSError as error:
                self._loop.call_soon(self._lose, error, context=self._loop.harness)
                return
            if sent == len(data):
                return
            data = memoryview(data)[sent:]
        self._outgoing += data
        self._watch()
        if len(self._outgoing) > BUFFERED_MAX and not self._choked:
            self._choked = True
            self._protocol.pause_writing()

    def close(self) -> None:
        if not self._closing:
            self._closing = True
            if self._outgoing:
                self._watch()
            else:
                self._loop.call_soon(self._lose, None, context=self._loop.harness)

    def abort(self) -> None:
        """Close the connection with a TCP reset, so that a waiting client cannot mistake it for a response."""
        if self._lost:
            return
        self._closing = True
        with contextlib.suppress(OSError):
            self._sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, _RESET)
        self._loop.call_soon(self._lose, None, context=self._loop.harness)

    def _lose(self, error: Exception | None) -> None:
        if self._lost:
            return
        self._lost = self._closing = True
        self._outgoing.clear()
        self._pace.forget(self._sock)
        self._sock.close()
        self._protocol.connection_lost(error)

    def is_closing(self) -> bool:
        return self._closing

    def is_reading(self) -> bool:
        return self._reading

    def pause_reading(self) -> None:
        self._reading = False
        self._watch()

    def resume_reading(self) -> None:
        self._reading = True
        self._watch()

    def get_write_buffer_size(self) -> int:
        return len(self._outgoing)

    def set_write_buffer_limits(self, high: int | None = None, low: int | None = None) -> None:
        """Ignore the requested write buffer limits: all connections use one fixed limit."""

    def set_protocol(self, protocol: asyncio.BaseProtocol) -> None:
        self._protocol = protocol

    def get_protocol(self) -> asyncio.BaseProtocol:
        protocol: asyncio.BaseProtocol = self._protocol
        return protocol


class Listener:
    """A TCP listener on the simulator's loop, by default on loopback. ``factory`` makes each connection's protocol."""

    def __init__(
        self, loop: SimLoop, pace: RealPace, port: int, factory: Callable[[], Protocol], address: str = LOOPBACK
    ) -> None:
        """Listen on ``port``, or on a free port if it is 0. Raises ``OSError`` if the port is in use."""
        self._loop = loop
        self._pace = pace
        self._factory = factory
        self._sock = socket.socket()
        try:
            self._sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            self._sock.bind((address, port))
            self._sock.listen(BACKLOG)
            self._sock.setblocking(False)
        except BaseException:
            self._sock.close()
            raise
        self.port: int = self._sock.getsockname()[1]
        self._listen()

    def _listen(self) -> None:
        if self._sock.fileno() >= 0:
            self._pace.watch(self._sock, selectors.EVENT_READ, self._accept)

    def _accept(self, events: int) -> None:
        try:
            sock, _ = self._sock.accept()
        except OSError as error:
            if error.errno in NO_FILES:
                self._pace.forget(self._sock)
                self._loop.call_later(REST_S, self._listen, context=self._loop.harness)
            return
        sock.setblocking(False)
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        try:
            SocketTransport(self._loop, self._pace, sock, self._factory())
        except OSError:  # it has gone already
            sock.close()

    def close(self) -> None:
        self._pace.forget(self._sock)
        self._sock.close()
