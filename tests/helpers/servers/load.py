"""Servers for the load generator's tests: the stand-in as a process, and sockets that misbehave on purpose."""

from __future__ import annotations

import socket
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from tests.helpers.places import ROOT
from tests.helpers.servers.ports import bound_socket


@contextmanager
def standin(*options: str, port: int = 0) -> Iterator[int]:
    """Run ``benchmarks.standin``; yields its port."""
    command = [sys.executable, "-m", "benchmarks.standin", "--port", str(port), *options]
    process = subprocess.Popen(command, stdout=subprocess.PIPE, text=True, cwd=ROOT)
    assert process.stdout is not None
    try:
        yield int(process.stdout.readline())
    finally:
        process.kill()
        process.wait()
        process.stdout.close()


@contextmanager
def scripted(serve: Callable[[socket.socket], None]) -> Iterator[int]:
    """A listening socket that hands each connection to ``serve`` (in a thread each) and then closes it."""
    listener = socket.create_server(("127.0.0.1", 0))
    connections: list[socket.socket] = []

    def one(connection: socket.socket) -> None:
        try:
            serve(connection)
        except OSError:
            pass
        finally:
            connection.close()

    def accept() -> None:
        while True:
            try:
                connection, _ = listener.accept()
            except OSError:
                return
            connections.append(connection)
            threading.Thread(target=one, args=(connection,), daemon=True).start()

    thread = threading.Thread(target=accept, daemon=True)
    thread.start()
    try:
        yield listener.getsockname()[1]
    finally:
        listener.shutdown(socket.SHUT_RDWR)
        listener.close()
        for connection in connections:
            connection.close()
        thread.join(5)


@contextmanager
def deaf(port: int = 0) -> Iterator[int]:
    """A port that refuses everybody, and that nobody else can get meanwhile."""
    with bound_socket(port=port) as bound:
        yield bound.getsockname()[1]
