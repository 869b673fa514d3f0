"""Sockets for httpcore on which every wait, from the name lookup to the last byte, ends at one deadline.

httpcore's own timeouts start again with each byte, so a server that drips its answer never meets them.
"""

from __future__ import annotations

import ipaddress
import socket
import ssl
import threading
import time
from collections.abc import Callable, Mapping
from concurrent.futures import Future
from contextlib import suppress
from typing import Any

import httpcore

from blackstart._shared.web.timing import Lap, untimed

Connect = Callable[[str, int, float], socket.socket]
"""``connect(host, port, timeout_s)``: a connected socket. Raises :class:`OSError`."""


class Deadline:
    """The moment by which an HTTP request and its response must be over."""

    def __init__(self, timeout_s: float) -> None:
        self._end = time.monotonic() + timeout_s

    def left_s(self) -> float:
        """The seconds that remain. Raises :class:`TimeoutError` if there are none."""
        left_s = self._end - time.monotonic()
        if left_s <= 0:
            raise TimeoutError("timed out")
        return left_s


def connect_tcp(host: str, port: int, timeout_s: float, lap: Lap = untimed) -> socket.socket:
    """Like :func:`socket.create_connection`, but the timeout covers the lookup and all addresses together."""
    deadline = Deadline(timeout_s)
    *others, last = addresses_of(host, port, timeout_s)
    if last != host:
        lap("lookup")
    for address in others:
        # A silent address must leave time for the next.
        with suppress(OSError):
            return socket.create_connection((address, port), deadline.left_s() / 2)
    return socket.create_connection((last, port), deadline.left_s())


def addresses_of(host: str, port: int, timeout_s: float) -> list[str]:
    """A host's IP addresses. The resolver takes no timeout, so it runs in a thread that can be left behind."""
    with suppress(ValueError):
        ipaddress.ip_address(host)
        return [host]
    found: Future[list[str]] = Future()

    def look_up() -> None:
        try:
            entries = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)
            found.set_result([socket.getnameinfo(entry[4], socket.NI_NUMERICHOST)[0] for entry in entries])
        except Exception as error:
            found.set_exception(error)

    threading.Thread(target=look_up, name="name lookup", daemon=True).start()
    return found.result(timeout_s)


def unix_socket(path: str) -> Connect:
    """A way to connect that leads to a Unix socket, whatever the host and port."""

    def connect(host: str, port: int, timeout_s: float) -> socket.socket:
        connection = socket.socket(socket.AF_UNIX)
        try:
            connection.settimeout(timeout_s)
            connection.connect(path)
        except OSError:
            connection.close()
            raise
        return connection

    return connect


def _verified_chain(connection: ssl.SSLSocket) -> list[Mapping[str, Any]]:
    if not connection.getpeercert():
        return []
    # The public method is new in Python 3.13, and leaves the parsing to its caller.
    chain = connection._sslobj.get_verified_chain()  # type: ignore[attr-defined]
    return [certificate.get_info() for certificate in chain]


class Wire(httpcore.NetworkBackend, httpcore.NetworkStream):
    """The socket of one HTTP exchange, as a network backend for httpcore.

    It ignores httpcore's timeouts, and raises the socket's own errors.
    """

    def __init__(
        self, connect: Connect, deadline: Deadline, lap: Lap = untimed, server_name: str | None = None
    ) -> None:
        self.deadline = deadline
        self.closed_by_peer = False
        self.heard = False
        """Whether the server has sent any byte of an answer."""
        self.chain: list[Mapping[str, Any]] = []
        """The certificates from the server's to the authority's, if they were verified."""
        self._lap = lap
        self._connect = connect
        self._server_name = server_name
        self._socket: socket.socket

    def connect_tcp(self, host: str, port: int, *_: Any, **__: Any) -> Wire:
        self._socket = self._connect(host.strip("[]"), port, self.deadline.left_s())
        self._lap("connect")
        # The head and the body are two writes, and the second must not wait for an acknowledgement.
        with suppress(OSError):  # not every socket is TCP
            self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return self

    def start_tls(
        self, ssl_context: ssl.SSLContext, server_hostname: str | None = None, timeout: float | None = None
    ) -> Wire:
        assert server_hostname is not None
        name = self._server_name or server_hostname.strip("[]")
        self.heard = False  # that was a proxy
        try:
            self._socket.settimeout(self.deadline.left_s())
            self._socket = ssl_context.wrap_socket(self._socket, server_hostname=name)
            self.chain = _verified_chain(self._socket)
        except BaseException:
            self.close()
            raise
        self._lap("tls")
        return self

    def write(self, buffer: bytes, timeout: float | None = None) -> None:
        try:
            self.send(buffer)
        except (ConnectionError, ssl.SSLEOFError) as error:
            # httpcore then reads on: a server may answer and hang up before it has the whole request.
            raise httpcore.WriteError from error

    def send(self, data: bytes) -> None:
        unsent = memoryview(data)
        while unsent:
            self._socket.settimeout(self.deadline.left_s())
            unsent = unsent[self._socket.send(unsent) :]

    def read(self, max_bytes: int, timeout: float | None = None) -> bytes:
        self._socket.settimeout(self.deadline.left_s())
        data = self._socket.recv(max_bytes)
        if not data:
            self.closed_by_peer = True
        elif not self.heard:
            self.heard = True
            self._lap("first_byte")
        return data

    def close(self) -> None:
        self._socket.close()
