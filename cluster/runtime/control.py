"""The controller's way into a cluster: blocking calls to any node, over the nodes' own peer port.

It speaks the frames of :mod:`cluster.wire.frames` and the envelope of :mod:`cluster.node.rpc`, under a name
``controller:<random>`` that no node has; a node answers on the connection the controller opened.
"""

from __future__ import annotations

import os
import socket
import threading
import time
from collections.abc import Mapping
from typing import Any, Final

import msgspec

from cluster.node.rpc import ANSWER, REQUEST
from cluster.wire.frames import (
    HANDSHAKE_BYTES_MAX,
    MESSAGE,
    Frame,
    FrameError,
    FrameReader,
    Handshake,
    HandshakeError,
    PeerIdentity,
    encode,
)

PEER_PORT: Final = 7000
_RECEIVE_BYTES: Final = 256 * 1024

_encode = msgspec.msgpack.Encoder().encode
_answer = msgspec.msgpack.Decoder(tuple[int, int, str, msgspec.Raw])
_plain = msgspec.msgpack.Decoder()


class ControlError(Exception):
    """A call to a node did not yield a result."""


class Unreachable(ControlError):
    """No answer in time, no connection, or not the node it should be. The call may or may not have been carried out."""


class RemoteError(ControlError):
    """A node answered a call with an error. ``code`` is the error code, ``detail`` any accompanying data."""

    def __init__(self, node: str, method: str, code: str, detail: Any) -> None:
        super().__init__(f"{node} refused {method}: {code}" + (f": {detail}" if detail is not None else ""))
        self.node = node
        self.code = code
        self.detail = detail


class _Connection:
    """One authenticated connection to one node. Any failure leaves it closed."""

    def __init__(self, me: PeerIdentity, key: bytes, node: str, address: tuple[str, int], deadline: float) -> None:
        self._reader = FrameReader(HANDSHAKE_BYTES_MAX, single=True)
        self._frames: list[Frame] = []
        self._last_id = 0
        self._socket = socket.create_connection(address, timeout=_remaining(deadline))
        try:
            self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            handshake = Handshake(me, key, node)
            self._send(handshake.start(), deadline)
            while handshake.peer is None:
                self._send(handshake.receive(self._next(deadline)), deadline)
            self._reader.trust()
        except BaseException:
            self.close()
            raise

    def close(self) -> None:
        self._socket.close()

    def is_dead(self) -> bool:
        """Whether the node has closed the connection since the last call, for example by restarting."""
        try:
            self._socket.setblocking(False)
            return self._socket.recv(1, socket.MSG_PEEK) == b""
        except BlockingIOError:
            return False
        except OSError:
            return True

    def call(self, method: str, params: Any, deadline: float) -> tuple[str, Any]:
        """Call the node; return its error code (empty for success) and result. Skips replies to earlier calls."""
        self._last_id += 1
        try:
            self._send(encode(MESSAGE, _encode((REQUEST, self._last_id, method, params))), deadline)
            while True:
                kind, answered, code, body = _answer.decode(self._next(deadline).payload)
                if kind == ANSWER and answered == self._last_id:
                    return code, _plain.decode(body)
        except BaseException:
            self.close()
            raise

    def _send(self, data: bytes, deadline: float) -> None:
        if data:
            self._socket.settimeout(_remaining(deadline))
            self._socket.sendall(data)

    def _next(self, deadline: float) -> Frame:
        while not self._frames:
            self._socket.settimeout(_remaining(deadline))
            data = self._socket.recv(_RECEIVE_BYTES)
            if not data:
                raise ConnectionError("the node closed the connection (is it the right cluster and key?)")
            self._frames = self._reader.feed(data)
        return self._frames.pop(0)


def _remaining(deadline: float) -> float:
    left = deadline - time.monotonic()
    if left <= 0:
        raise TimeoutError("no answer in time")
    return left


class Control:
    """Calls any node of one cluster. Safe to use from several threads. Each call under way has a connection to itself,
    so that a long one, such as a scrub's, does not make a node seem silent to the others."""

    def __init__(self, peers: Mapping[str, str | tuple[str, int]], key: bytes, cluster: str = "") -> None:
        """``peers`` maps node names to addresses, with a port where it is not the usual one; ``key`` is the cluster's
        own key; ``cluster`` its id, for clearer errors."""
        self._addresses: dict[str, tuple[str, int]] = {}
        self._key = key
        self._cluster = cluster
        self._idle: dict[str, list[_Connection]] = {}
        self._guard = threading.Lock()
        self.add(peers)

    def add(self, peers: Mapping[str, str | tuple[str, int]]) -> None:
        """Register the addresses of more nodes, so that they can be called."""
        for node, address in peers.items():
            self._addresses[node] = (address, PEER_PORT) if isinstance(address, str) else address

    def __enter__(self) -> Control:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Close every connection that is not in use. The next call opens its own again."""
        for node in list(self._idle):
            self._close_idle(node)

    def call(self, node: str, method: str, params: Any = None, timeout_s: float = 2.0) -> Any:
        """Carry out ``method`` on ``node``; raises :class:`Unreachable` or :class:`RemoteError`.

        A connection that turns out to be dead is replaced, but a request is never sent twice: what it asks may have
        happened.
        """
        if node not in self._addresses:
            known = ", ".join(sorted(self._addresses))
            raise ValueError(f"no node {node!r} in this cluster; there are: {known}")
        deadline = time.monotonic() + timeout_s
        try:
            connection = self._take(node, deadline)
            code, result = connection.call(method, params or {}, deadline)
        except (OSError, FrameError, HandshakeError, msgspec.MsgspecError, UnicodeDecodeError) as error:
            self._close_idle(node)  # if it has lost power, they look open and would each cost a call
            raise Unreachable(f"{node}: {method}: {str(error) or type(error).__name__}") from error
        with self._guard:
            self._idle.setdefault(node, []).append(connection)
        if code:
            raise RemoteError(node, method, code, result)
        return result

    def _take(self, node: str, deadline: float) -> _Connection:
        with self._guard:
            idle = self._idle.get(node, [])
            while idle:
                connection = idle.pop()
                if not connection.is_dead():
                    return connection
                connection.close()
        # A node keeps one connection for each name.
        me = PeerIdentity(self._cluster, f"controller:{os.urandom(6).hex()}", time.time_ns())
        return _Connection(me, self._key, node, self._addresses[node], deadline)

    def _close_idle(self, node: str) -> None:
        with self._guard:
            connections = self._idle.pop(node, [])
        for connection in connections:
            connection.close()
