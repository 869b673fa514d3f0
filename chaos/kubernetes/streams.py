"""Runs commands in pods and connects to their ports, through the Kubernetes API server's WebSockets."""

from __future__ import annotations

import json
import select
import socket
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from typing import Any

from chaos.kubernetes.api import TIMEOUT_S, Api, ApiError
from chaos.kubernetes.pods import Pod
from chaos.machines.linux import CLOSED_PORT

STDOUT, STATUS = 1, 3
CHUNK = 1 << 15
OUTPUT_BYTES_MAX = 4 << 20


@contextmanager
def _as_os_errors() -> Iterator[None]:
    import websocket

    try:
        yield
    except websocket.WebSocketTimeoutException:
        raise TimeoutError from None
    except websocket.WebSocketException as error:
        raise ConnectionError(str(error)) from None


def _receive(stream: Any) -> tuple[int, bytes]:
    """The channel and the data of the next message; no channel for a ping. Raises OSError at the end."""
    import websocket

    with _as_os_errors():
        opcode, data = stream.recv_data(control_frame=True)
    if opcode == websocket.ABNF.OPCODE_CLOSE:
        raise ConnectionError("the connection ended")
    if not data or opcode != websocket.ABNF.OPCODE_BINARY:
        return -1, b""
    return data[0], data[1:]


class _Forwarded(socket.socket):
    def setsockopt(self, *_: object) -> None:
        """Clients set options of TCP, which a socket pair refuses."""


def _as_socket(stream: Any, channel: int) -> socket.socket:
    """A socket that writes to channel 0 and reads from ``channel``. One thread does both, as TLS requires."""
    near, far = socket.socketpair()

    def pump() -> None:
        with far, suppress(OSError), _as_os_errors():
            while True:
                buffered = getattr(stream.sock, "pending", int)()
                ready = select.select([far, stream.sock], [], [], 0 if buffered else None)[0]
                if buffered or stream.sock in ready:
                    number, data = _receive(stream)
                    far.sendall(data * (number == channel))
                elif data := far.recv(CHUNK):
                    stream.send_binary(b"\0" + data)
                else:
                    break
        stream.shutdown()

    threading.Thread(target=pump, name="pod stream", daemon=True).start()
    return _Forwarded(fileno=near.detach())


def pipe(api: Api, pod: Pod, argv: Sequence[str]) -> socket.socket:
    """Start a command in a pod, and return a socket for its stdin and stdout."""
    query = {"container": pod.main_container, "command": argv, "stdin": "true", "stdout": "true"}
    return _as_socket(api.websocket(pod.path("exec"), **query), STDOUT)


def forward(api: Api, pod: Pod, port: int, timeout_s: float) -> socket.socket:
    """Connect to a port on a pod's loopback interface. Raises OSError or :class:`ApiError`."""
    stream = api.websocket(pod.path("portforward"), ports=port)
    stream.settimeout(timeout_s)
    try:
        for _ in ("data", "errors"):  # each channel begins with the port's number
            _receive(stream)
    except OSError:
        stream.shutdown()
        raise
    stream.settimeout(TIMEOUT_S)
    connection = _as_socket(stream, 0)
    connection.settimeout(timeout_s)
    return connection


def check_port(api: Api, pod: Pod, port: int, timeout_s: float) -> None:
    """Raise OSError unless a pod accepts a connection at a port.

    Port forwarding reports a refusal, but no success, and many servers wait for the client to speak. Silence therefore
    counts only if a closed port of the same pod is refused in time, which shows that the forwarding works.
    """
    with forward(api, pod, port, timeout_s) as connection:
        if _has_greeted(connection):
            return
        with forward(api, pod, CLOSED_PORT, timeout_s) as control:
            control.recv(1)
        connection.setblocking(False)
        _has_greeted(connection)  # the refusal may have been held up until now


def _has_greeted(connection: socket.socket) -> bool:
    """Whether the server has sent anything. Raises ConnectionRefusedError if the connection has ended without."""
    try:
        greeting = connection.recv(1)
    except (TimeoutError, BlockingIOError):
        return False
    if not greeting:
        raise ConnectionRefusedError("Connection refused")
    return True


def execute(api: Api, pod: Pod, container: str, argv: Sequence[str], timeout_s: float) -> tuple[int, str]:
    """Run a command in a container: its exit code and output. Raises TimeoutError or :class:`ApiError`."""
    deadline, output = time.monotonic() + timeout_s, b""
    stream = api.websocket(pod.path("exec"), container=container, command=argv, stdout="true", stderr="true")
    with closing(stream.sock):
        while (left_s := deadline - time.monotonic()) > 0:
            stream.settimeout(left_s)
            channel, data = _receive(stream)
            if channel == STATUS and data:
                return _exit_code(json.loads(data)), output.decode(errors="replace")
            output += data[: OUTPUT_BYTES_MAX - len(output)]
    raise TimeoutError


def _exit_code(status: Any) -> int:
    if status["status"] == "Success":
        return 0
    if status.get("reason") != "NonZeroExitCode":
        raise ApiError(status["message"])
    return int(status["details"]["causes"][0]["message"])
