"""The leader's side of asynchronous indexes, for one group: what its writes do to them, and what is still to be sent.

A write's changes to global indexes are stored as OUTBOX rows in the same log entry, numbered by the group's clock, so
no change of leader can lose one. In memory, each index has a queue of the committed changes, which
:mod:`cluster.node.storage.indexes.sender` drains. A row is deleted once all its indexes have acknowledged
it. A new leader starts with the rows that its predecessors left.

When a queue grows beyond its limit, the table's writes are throttled, as in DynamoDB.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable
from typing import NamedTuple

from cluster.core.errors import ApiError
from cluster.core.indexes import IndexChange, Indexes
from cluster.core.partition.encoding import Encoding
from cluster.core.partition.write_batch import WriteBatch
from cluster.core.shape import IndexShape, Shape
from cluster.core.side import OUTBOX, rest

HELD_BYTES_MAX = 8 * 1024 * 1024
"""Changes waiting in one group, beyond which its writes are throttled."""
HELD_BYTES_MAX_FOR_DELETES = 2 * HELD_BYTES_MAX
"""Deletes add only keys, and must go on while an index waits for room on a disk."""

BACKLOG_S = 5.0
BACKLOG_UNITS = 25.0
"""An index with provisioned units may be so many seconds of its rate, and so many units, behind."""

POSITION_BYTES = 8
WRITE_UNIT_BYTES = 1024

THROTTLED = (
    "The level of configured provisioned throughput for one or more global secondary indexes of the table was "
    "exceeded. Consider increasing your provisioning level for the under-provisioned global secondary indexes with the "
    "UpdateTable API"
)


class SentChange(NamedTuple):
    """One change on its way to an index, as the index's group is told it."""

    position: int
    item: bytes
    """The key of the item whose write made it."""
    key: bytes
    image: bytes | None

    @property
    def units(self) -> float:
        return float(max(1, -(-len(self.image or b"") // WRITE_UNIT_BYTES)))

    @property
    def weight(self) -> int:
        """The approximate size of this index change in bytes, in memory or on the wire."""
        return len(self.item) + len(self.key) + len(self.image or b"") + 64


def row_key(position: int, item: bytes) -> bytes:
    """The key of an index outbox row. Keys sort in the order of the changes."""
    return OUTBOX + position.to_bytes(POSITION_BYTES, "big") + item


class IndexQueue:
    """The ordered queue of changes that one global index has not yet acknowledged."""

    __slots__ = ("backlog", "index", "waiting")

    def __init__(self, index: IndexShape) -> None:
        self.index = index
        self.waiting: deque[SentChange] = deque()
        self.backlog = 0.0
        """Units waiting."""

    @property
    def behind(self) -> bool:
        """Whether the index cannot keep up with its provisioned units."""
        rate = self.index.write_rate
        return rate > 0 and self.backlog > rate * BACKLOG_S + BACKLOG_UNITS


class IndexOutbox:
    """Derives global index changes from a leader's writes, and queues them until they are acknowledged."""

    def __init__(self, shape: Shape, encoding: Encoding) -> None:
        self._encoding = encoding
        self.shape = shape
        self.indexes = Indexes(shape, self._encoding.items)
        self.queues = {index.id: IndexQueue(index) for index in shape.globals}
        self.held_bytes = 0
        """Of changes committed and not acknowledged."""
        self.full = False
        """Whether writes are to be throttled."""
        self.life = 0
        """Rises whenever what is in memory here is void: with every beginning and end of leading."""
        self.finished: list[bytes] = []
        """IndexOutbox rows that all queues are done with."""
        self.wake: Callable[[], None] = lambda: None
        """Called when there may be something to send or to delete."""
        self._open: dict[bytes, int] = {}  # row -> queues that are not done with it
        self._later: (
            list[tuple[int, bytes, list[IndexChange]]] | None
        ) = []  # committed before the predecessors' rows are in

    def reshape(self, shape: Shape) -> None:
        """Adopt a new schema: add queues for new indexes, and drop those of deleted indexes with their contents."""
        for gone in [target for target in self.queues if all(index.id != target for index in shape.globals)]:
            self._done(self.queues.pop(gone).waiting)
        for index in shape.globals:
            self.queues.setdefault(index.id, IndexQueue(index)).index = index
        self.shape = shape
        self.indexes = Indexes(shape, self._encoding.items)
        self._judge()
        self.wake()

    # --- the machine's side ---

    def check(self, after: bytes | None, *, updating: bool) -> None:
        """Raise ApiError where a write cannot be taken: an index cannot hold the item, or is too far behind."""
        if self.throttles(after):
            raise ApiError("ProvisionedThroughputExceededException", THROTTLED)
        if after is not None:
            self.indexes.check(after, updating=updating)

    def throttles(self, after: bytes | None) -> bool:
        """Whether the indexes are too far behind for a write that leaves this image. None stands for a delete."""
        return self.full if after is not None else self._exceeds(HELD_BYTES_MAX_FOR_DELETES)

    def behind(self) -> dict[str, float] | None:
        """The names of the indexes whose backlog throttles writes, each mapped to zero consumed units."""
        if not self.full:
            return None
        queues = [queue for queue in self.queues.values() if queue.behind]
        return {queue.index.name: 0.0 for queue in queues or self.queues.values() if queue.waiting}

    def put(self, batch: WriteBatch, position: int, item: bytes, changes: list[IndexChange]) -> None:
        """Put changes into the batch of the write that made them."""
        batch.add(row_key(position, item), self._encoding.pack(changes))
        life = self.life
        batch.waiters.append(lambda code: self._decided(code, life, position, item, changes))

    def _decided(self, code: str, life: int, position: int, item: bytes, changes: list[IndexChange]) -> None:
        if code or life != self.life:
            return  # nobody knows, or another life's: whoever leads finds the row, if there is one
        if self._later is not None:
            self._later.append((position, item, changes))
        else:
            self._enqueue(position, item, changes)
            self._judge()
            self.wake()

    # --- leading ---

    def reset(self) -> None:
        """Discard the changes queued in memory, when a term ends or begins. :meth:`recovered` resumes queueing."""
        self.life += 1
        for queue in self.queues.values():
            queue.waiting.clear()
            queue.backlog = 0.0
        self._open.clear()
        self.finished = []
        self.held_bytes = 0
        self._later = []
        self._judge()
        self.wake()

    def recovered(self, rows: Iterable[tuple[bytes, bytes]], bound: int) -> None:
        """Queue the outbox rows left by earlier leaders, up to position ``bound``, ahead of all newer changes."""
        for key, value in rows:
            tail = rest(key)
            position, item = int.from_bytes(tail[:POSITION_BYTES], "big"), tail[POSITION_BYTES:]
            if position <= bound:
                self._enqueue(position, item, self._encoding.unpack_changes(value))
        later, self._later = self._later or [], None
        for position, item, changes in later:
            self._enqueue(position, item, changes)
        self._judge()
        self.wake()

    def _enqueue(self, position: int, item: bytes, changes: list[IndexChange]) -> None:
        row = row_key(position, item)
        queues = 0
        for change in changes:
            queue = self.queues.get(change.target)
            if queue is None:
                continue  # the index is gone
            sent = SentChange(position, item, change.key, change.image)
            queue.waiting.append(sent)
            queue.backlog += sent.units
            self.held_bytes += sent.weight
            queues += 1
        if queues:
            self._open[row] = queues
        else:
            self.finished.append(row)

    # --- the sender's side ---

    def window(self, target: str, rows_max: int, bytes_max: int) -> list[SentChange]:
        """What is to be sent to an index next, in order; it stays until it is acknowledged.

        The changes of one write are never parted: they bear one number, and once some of them were applied the others
        would pass for applied, too.
        """
        queue = self.queues.get(target)
        found: list[SentChange] = []
        size = 0
        for sent in queue.waiting if queue is not None else ():
            full = len(found) >= rows_max or size + sent.weight > bytes_max
            if found and full and sent.position != found[-1].position:
                break
            found.append(sent)
            size += sent.weight
        return found

    def acknowledged(self, target: str, count: int) -> None:
        """Remove the first ``count`` changes from an index's queue, once the index has applied them."""
        queue = self.queues.get(target)
        if queue is None:
            return
        done = [queue.waiting.popleft() for _ in range(min(count, len(queue.waiting)))]
        queue.backlog -= sum(sent.units for sent in done)
        self._done(done)
        self._judge()

    def _done(self, changes: Iterable[SentChange]) -> None:
        for sent in changes:
            self.held_bytes -= sent.weight
            row = row_key(sent.position, sent.item)
            left = self._open.get(row, 0) - 1
            if left > 0:
                self._open[row] = left
            elif self._open.pop(row, None) is not None:
                self.finished.append(row)

    @property
    def drained(self) -> bool:
        """Whether the indexes have every committed change, including those of earlier leaders."""
        return self._later is None and not self.held_bytes

    def caught_up(self, target: str, position: int) -> bool:
        """Whether an index has everything up to a position."""
        queue = self.queues.get(target)
        if self._later is not None or queue is None:
            return False
        return not queue.waiting or queue.waiting[0].position > position

    def _judge(self) -> None:
        self.full = self._exceeds(HELD_BYTES_MAX)

    def _exceeds(self, bytes_max: int) -> bool:
        return self.held_bytes > bytes_max or any(queue.behind for queue in self.queues.values())
