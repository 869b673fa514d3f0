"""The messages between the user's command and the controller container that runs its audit, each one line of JSON."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import suppress
from typing import IO

import msgspec


class Start(msgspec.Struct, tag=True):
    """The first message to the controller. Without ``argv``, it only cleans up after one that was killed."""

    argv: list[str]
    directory: str
    environment: dict[str, str]
    """It may have secrets, so it is not among the container's settings."""
    results: str
    earlier_results: list[str]
    """All other entries of that directory go to ``owner`` in the end."""
    owner: tuple[int, int]


class Signal(msgspec.Struct, tag=True):
    """A message that passes a signal on to the controller."""

    number: int


class Output(msgspec.Struct, tag=True):
    """A part of the command's standard output."""

    data: bytes


class ComposeCall(msgspec.Struct, tag=True):
    """A message that asks the user's command to run Compose for the controller."""

    arguments: list[str]
    directory: str
    document: bytes
    """Compose's standard input."""
    number: int = 0


class ComposeResult(msgspec.Struct, tag=True):
    """A message with the exit code and the output of the :class:`ComposeCall` that has this ``number``."""

    number: int
    code: int
    stdout: bytes = b""
    stderr: bytes = b""


class Cancel(msgspec.Struct, tag=True):
    """A message that nobody waits any more for the :class:`ComposeCall` that has this ``number``."""

    number: int


Message = Start | Signal | Output | ComposeCall | ComposeResult | Cancel


class Channel:
    """A two-way channel for messages between the user's command and the controller.

    Any thread may send; if the other side has gone, that does nothing.
    """

    def __init__(self, incoming: IO[bytes], outgoing: IO[bytes]) -> None:
        self._incoming = incoming
        self._outgoing = outgoing
        self._lock = threading.Lock()

    def send(self, message: Message) -> None:
        with self._lock, suppress(OSError, ValueError):
            self._outgoing.write(msgspec.json.encode(message) + b"\n")
            self._outgoing.flush()

    def receive(self) -> Iterator[Message]:
        """The messages until the other side has gone."""
        with suppress(ConnectionError):
            for line in self._incoming:
                if line.endswith(b"\n"):
                    yield msgspec.json.decode(line, type=Message)
