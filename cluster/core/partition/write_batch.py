"""Writes on their way into the log, with those who wait for them."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from cluster.core.access.directory import Envelope
from cluster.core.partition import entry_kinds
from cluster.core.partition.memtable import Write
from cluster.core.paxos.ballot import NO_BALLOT
from cluster.core.shape import StreamShape
from cluster.core.streams.records import WITH_OLD, Note, Notes, shown

ROW_OVERHEAD_BYTES = 64


class WriteBatch:
    """Writes that share a log entry, and the answers that wait for it."""

    __slots__ = ("_by_key", "ballot", "bytes", "kind", "noted", "number", "stamped", "waiters", "writes")

    def __init__(self, number: int = 0) -> None:
        self._by_key: dict[bytes, bytes | None] | None = None
        self.ballot = NO_BALLOT
        self.bytes = 0
        self.kind = entry_kinds.WRITES
        self.noted: Notes | None = None
        self.number = number
        self.stamped = False
        self.writes: list[Write] = []
        self.waiters: list[Callable[[str], None]] = []  # called with "" once committed, else with why not

    def add(self, key: bytes, image: bytes | None) -> None:
        self.writes.append((key, image))
        self.bytes += len(key) + (len(image) if image is not None else 0) + ROW_OVERHEAD_BYTES

    def note(self, stream: StreamShape, envelope: Envelope | None, before: bytes | None, origin: str) -> None:
        """Add a change stream record for the last write in the batch."""
        if self.noted is None:
            self.noted = Notes(stream.id, stream.view, [])
        if envelope is not None:
            self.noted = self.noted._replace(envelope=envelope)
        old = shown(before, stream.view in WITH_OLD)
        self.noted.notes.append(Note(len(self.writes) - 1, old, origin))
        self.bytes += len(old or b"")

    def writes_to(self, keys: Iterable[bytes]) -> list[Write]:
        """The last write to each of these keys. Only for a batch that has been proposed, and so no longer grows."""
        if self._by_key is None:
            self._by_key = dict(self.writes)
        return [(key, self._by_key[key]) for key in keys if key in self._by_key]

    def entry(self, wall_ms: int) -> tuple[object, ...]:
        """The fields of the batch's log entry."""
        fields = self.kind, wall_ms, self.writes
        return fields if self.noted is None else (*fields, self.noted)

    def finish(self, code: str) -> None:
        waiters, self.waiters = self.waiters, []
        for waiter in waiters:
            waiter(code)
