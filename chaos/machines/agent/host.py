"""Clients for the privileged :mod:`chaos.machines.agent.hostops`: in-process for root, otherwise through a socket."""

from __future__ import annotations

import contextlib
import json
import os
import socket
import threading
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Protocol

from chaos.machines.agent import (
    hostops,
    targetops,  # noqa: F401 (which adds its operations)
)

SOCKET = "host.sock"
ANSWER_TIMEOUT_S = 60.0


class HostError(Exception):
    """A privileged operation failed on the host."""

    exit_code = 4

    def __init__(self, operation: str, reason: str) -> None:
        super().__init__(f"{operation}: {reason}")
        self.operation = operation
        self.reason = reason


class Host(Protocol):
    """Privileged operations on the machine under the nodes; thread-safe."""

    def call(self, operation: str, /, **args: Any) -> Any:
        """Carry out one of :data:`chaos.machines.agent.hostops.OPS`. Raises :class:`HostError`."""
        ...

    def close(self) -> None:
        """Close the connection to the host, without reverting any operation."""
        ...


class DirectHost:
    """Runs privileged host operations as function calls in this process; requires root."""

    def call(self, operation: str, /, **args: Any) -> Any:
        try:
            return hostops.OPS[operation](**args)
        except (hostops.OpFailed, OSError) as error:
            raise HostError(operation, str(error)) from error

    def close(self) -> None:
        return


class SocketHost:
    """Sends a non-root user's privileged operations to a helper container, by a Unix socket in the state directory.

    Any number of processes and threads may use it at once; each thread has a connection of its own.
    """

    def __init__(self, path: Path) -> None:
        self.path = path
        self._own = threading.local()

    def call(self, operation: str, /, **args: Any) -> Any:
        request = json.dumps({"op": operation, "args": args}, default=str).encode() + b"\n"
        try:
            reader = self._connection(ANSWER_TIMEOUT_S + float(args.get("timeout_s", 0.0)))
            reader.write(request)
            reader.flush()
            line = reader.readline()
        except OSError as error:
            self.close()
            raise HostError(operation, f"the helper at {self.path} does not answer: {error}") from error
        if not line.endswith(b"\n"):
            self.close()
            raise HostError(operation, f"the helper at {self.path} has gone; the operation may have been carried out")
        answer = json.loads(line)
        if "error" in answer:
            raise HostError(operation, answer["error"])
        return answer["ok"]

    def _connection(self, timeout_s: float) -> Any:
        if getattr(self._own, "stream", None) is None:
            connection = connect_unix(self.path)
            self._own.socket = connection
            self._own.stream = connection.makefile("rwb")
        self._own.socket.settimeout(timeout_s)
        return self._own.stream

    def close(self) -> None:
        """Closes the calling thread's connection."""
        for name in ("stream", "socket"):
            held = getattr(self._own, name, None)
            setattr(self._own, name, None)
            if held is not None:
                with contextlib.suppress(OSError):
                    held.close()


class Several:
    """The placeholder host of a multi-machine cluster: rejects every operation, as the caller must pick a machine."""

    def __init__(self, machines: Mapping[str, Host]) -> None:
        self._machines = machines

    def call(self, operation: str, /, **args: Any) -> Any:
        raise HostError(operation, "these nodes are on hosts of their own")

    def close(self) -> None:
        for machine in self._machines.values():
            machine.close()


def connect_unix(path: Path) -> socket.socket:
    """Connect to a Unix socket whatever the length of its path (the kernel's own limit is 107 bytes)."""
    directory = os.open(path.parent, os.O_PATH | os.O_CLOEXEC)
    try:
        connection = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        try:
            connection.connect(f"/proc/self/fd/{directory}/{path.name}")
        except OSError:
            connection.close()
            raise
    finally:
        os.close(directory)
    return connection


def is_root() -> bool:
    """Whether privileged operations can be done in this process. ``BLACKSTART_HELPER=1`` says no, for tests."""
    return os.geteuid() == 0 and os.environ.get("BLACKSTART_HELPER") != "1"


def for_agent(path: str) -> str:
    """A path of the host as the privileged agent sees it, which without root runs in a container."""
    if is_root() or not path:
        return path
    return f"/proc/{os.getpid()}/root{path}"
