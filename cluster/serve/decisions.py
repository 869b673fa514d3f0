"""What leaders decided for one account of an embedded cluster. A server runs for weeks, so the past is in a file."""

from __future__ import annotations

from contextlib import suppress
from itertools import pairwise
from typing import Final, NamedTuple

import msgspec

from cluster.store.content import Spilled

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
        self._recent: list[WitnessedDecision] = []
        self._file: Spilled | None = None
        self._ends = [0]
        """Of the batches in the file."""

    def append(self, decision: WitnessedDecision) -> None:
        self._recent.append(decision)
        if len(self._recent) < 2 * IN_MEMORY_MIN:
            return
        if self._recent[IN_MEMORY_MIN].began_s < decision.began_s - SETTLED_S:
            with suppress(OSError):  # the machine's disk is full: they stay in memory
                self._move_to_file()

    def _move_to_file(self) -> None:
        batch = msgspec.msgpack.encode(self._recent[:IN_MEMORY_MIN])
        if self._file is None:
            self._file = Spilled(b"")
        self._file.write(self._ends[-1], batch)
        self._ends.append(self._ends[-1] + len(batch))
        del self._recent[:IN_MEMORY_MIN]

    def read(self) -> list[WitnessedDecision]:
        older: list[WitnessedDecision] = []
        if self._file is not None:
            for start, end in pairwise(self._ends):
                older += _decode(self._file.read(start, end - start))
        return older + self._recent
