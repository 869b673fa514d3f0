"""The main process of the controller container in which an audit runs if the Docker engine is in a virtual machine.

It runs the user's command, and outlasts it until all private copies are removed.
"""

from __future__ import annotations

import ctypes
import itertools
import os
import signal
import socket
import subprocess
import sys
import threading
import time
import traceback
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import IO

from msgspec import structs

from blackstart.errors import ExitCode
from chaos.audit.docker.removal import remove_abandoned
from chaos.audit.vm.compose import SOCKET
from chaos.audit.vm.messages import Cancel, Channel, ComposeCall, ComposeResult, Message, Output, Signal, Start

PR_SET_CHILD_SUBREAPER = 36
STOP_S = 60.0
"""For a command whose user has gone, to write its verdict."""
REMOVAL_S = 300


class Supervisor:
    """Runs one command in the controller container, and passes its output and Compose calls on to the user's side."""

    def __init__(self, user: Channel, start: Start) -> None:
        self._user = user
        self._callers: dict[int, Channel] = {}
        self._user_has_gone = False
        self._listener = socket.create_server(SOCKET, family=socket.AF_UNIX)
        self._command = subprocess.Popen(
            [sys.executable, "-m", "blackstart", *start.argv],
            cwd=start.directory,
            env={**start.environment, **os.environ},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
        )

    def run(self, messages: Iterator[Message]) -> int:
        """Returns the command's exit code."""
        _in_a_thread(self._accept_callers)
        _in_a_thread(self._obey, messages)
        signal.signal(signal.SIGTERM, lambda *_: self._command.terminate())
        assert self._command.stdout is not None
        self._pass_on(self._command.stdout)
        code = self._command.wait()
        return code if code >= 0 else 128 - code

    def _pass_on(self, output: IO[bytes]) -> None:
        while data := os.read(output.fileno(), 1 << 16):
            self._user.send(Output(data))

    def _obey(self, messages: Iterator[Message]) -> None:
        for message in messages:
            if isinstance(message, Signal):
                self._command.send_signal(message.number)
            elif isinstance(message, ComposeResult) and (caller := self._callers.pop(message.number, None)):
                caller.send(message)
        self._user_has_gone = True
        self._command.terminate()
        for number, caller in list(self._callers.items()):
            caller.send(Cancel(number))
        time.sleep(STOP_S)
        self._command.kill()

    def _accept_callers(self) -> None:
        for number in itertools.count():
            connection, _ = self._listener.accept()
            _in_a_thread(self._serve, connection, number)

    def _serve(self, connection: socket.socket, number: int) -> None:
        with connection, connection.makefile("rb") as incoming, connection.makefile("wb") as outgoing:
            caller = self._callers[number] = Channel(incoming, outgoing)
            for call in caller.receive():
                assert isinstance(call, ComposeCall)
                if self._user_has_gone:
                    break
                self._user.send(structs.replace(call, number=number))
        if self._callers.pop(number, None):  # it was killed before it had its result
            self._user.send(Cancel(number))


def _in_a_thread(function: Callable[..., None], *arguments: object) -> None:
    threading.Thread(target=function, args=arguments, daemon=True).start()


def _await_descendants() -> None:
    """Those that remove a killed command's copies and revert its faults would end with the container."""
    signal.alarm(REMOVAL_S)
    with suppress(ChildProcessError):
        while True:
            os.wait()


def _hand_over_results(start: Start) -> None:
    for name in set(os.listdir(start.results)).difference(start.earlier_results):
        entry = Path(start.results, name)
        below = [] if entry.is_symlink() else list(entry.rglob("*"))
        for path in [entry, *below]:
            with suppress(OSError):  # some shared directories belong to the user whoever writes to them
                os.lchown(path, *start.owner)


def main() -> int:
    user = Channel(sys.stdin.buffer, sys.stdout.buffer)
    messages = user.receive()
    start = next(messages, None)
    if not isinstance(start, Start):
        return 1
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1)
    try:
        if start.argv:
            return Supervisor(user, start).run(messages)
        remove_abandoned()
        return 0
    finally:
        _hand_over_results(start)
        _await_descendants()


if __name__ == "__main__":
    try:
        os._exit(main())  # a thread still reads the standard input, which would block the usual exit
    except Exception:
        traceback.print_exc()
        os._exit(ExitCode.PLATFORM)
