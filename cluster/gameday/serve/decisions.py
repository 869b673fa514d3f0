"""What leaders decided for one account of an embedded cluster. A server runs for weeks, so the past is in a file."""

from __future__ import annotations

import tempfile
from collections import deque
from contextlib import ExitStack
from typing import IO, Final, NamedTuple

import msgspec

IN_MEMORY_MIN: Final = 500
"""Most tests make fewer decisions, and never need a file."""
SETTLED_S: Final = 30.0
"""No client waits so long for an outcome. One that comes later stays unknown."""


class Origin(NamedTuple):
    """Identifies the client's API call that caused a storage command. Empty for internal commands."""

    call: str = ""
    """The id that an SDK sends with all attempts of a call; without one, the number of the request."""
    request: str = ""
    operation: str = ""


class WitnessedDecision(msgspec.Struct):
    """The record of one command that a leader executed, with the item before and after (None if absent)."""

    kind: str
    """As in :class:`Command`; ``final``: a closing read; ``other``: no command, but a step of a transaction, or an item
    that expired."""
    table: str
    group: str
    key: bytes
    origin: Origin
    began_s: float
    before: bytes | None
    after: bytes | None
    ended_s: float = 0.0
    outcome: str = "unknown"
    """``ok`` once it is committed, ``fail`` if it certainly did not happen."""


_decode = msgspec.msgpack.Decoder(list[WitnessedDecision]).decode


class Decisions:
    """An account's decisions in their order. The recent ones may still be changed."""

    def __init__(self) -> None:
        self._recent: deque[WitnessedDecision] = deque()
        self._closing = ExitStack()
        self._file: IO[bytes] | None = None
        self._sizes: list[int] = []
        """Of the batches in the file."""

    def append(self, decision: WitnessedDecision) -> None:
        self._recent.append(decision)
        has_batch = len(self._recent) >= 2 * IN_MEMORY_MIN
        if has_batch and self._recent[IN_MEMORY_MIN].began_s < decision.began_s - SETTLED_S:
            self._write([self._recent.popleft() for _ in range(IN_MEMORY_MIN)])

    def _write(self, batch: list[WitnessedDecision]) -> None:
        if self._file is None:
            self._file = self._closing.enter_context(tempfile.TemporaryFile())  # noqa: SIM115  # until clear()
        self._sizes.append(self._file.write(msgspec.msgpack.encode(batch)))

    def read(self) -> list[WitnessedDecision]:
        older: list[WitnessedDecision] = []
        if self._file is not None:
            self._file.seek(0)
            for size in self._sizes:
                older += _decode(self._file.read(size))
        return [*older, *self._recent]

    def clear(self) -> None:
        self._closing.close()
        self._recent, self._file, self._sizes = deque(), None, []
