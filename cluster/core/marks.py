"""High-water marks of the table changes that a global index has applied, one per range of the table's keys.

The changes that a partition sends to one group of an index are numbered (by the partition's clock, which only rises)
and sent in order, none before its predecessors were acknowledged. So the group need remember only the last number it
applied, its *mark*: whatever bears a number up to the mark is there already, and is passed over. That makes every
repetition harmless, however late it comes and whoever sends it (a new leader begins anew with all that is in its
outbox), and no trace of deleted rows need be kept to tell an old change from a new one.

Marks are kept by ranges of the *table's* keys rather than by partition, because partitions split: the children go on
with higher numbers than their parent ever had, each for its own range.

=================  =====================================================================
row                ``META "mark/"`` and the range's first key; its mark and its end
=================  =====================================================================
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterable

from cluster.core.side import META

MARK = META + b"mark/"
MARK_END = META + b"mark0"
"""The first key beyond."""

MARK_BYTES = 8

Rows = list[tuple[bytes, bytes | None]]
Segment = tuple[bytes, int]
"""``(end, mark)``; an empty end is the end of the key space."""


class Marks:
    """The high-water marks of applied changes in one partition of a global index. Keys without one are at zero."""

    def __init__(self, rows: Iterable[tuple[bytes, bytes]] = ()) -> None:
        """Load the high-water marks from the group's stored rows."""
        self._segments: dict[bytes, Segment] = {
            key[len(MARK) :]: (value[MARK_BYTES:], int.from_bytes(value[:MARK_BYTES], "big")) for key, value in rows
        }
        self._starts = sorted(self._segments)

    def of(self, key: bytes) -> int:
        """The high-water mark of applied changes for the key range that contains an item's key."""
        at = bisect_right(self._starts, key) - 1
        if at < 0:
            return 0
        end, mark = self._segments[self._starts[at]]
        return mark if not end or key < end else 0

    def row(self, start: bytes) -> tuple[bytes, bytes | None]:
        """The row that stores the current high-water mark of the key range beginning at ``start``."""
        return _row(start, self._segments[start])

    def raise_to(self, start: bytes, end: bytes, mark: int) -> Rows:
        """Raise the high-water marks of a key range to at least ``mark``; return the rows that change."""
        known = self._segments.get(start)
        if known is not None and known[0] == end:  # the same partition as ever
            if known[1] >= mark:
                return []
            self._segments[start] = (end, mark)
            return [_row(start, (end, mark))]
        return self._recut(start, end, mark)

    def _recut(self, start: bytes, end: bytes, mark: int) -> Rows:
        """Split the key ranges at every boundary, and raise the high-water marks inside ``[start, end)``."""
        before = self._segments
        edges = {start, end, *before, *(segment[0] for segment in before.values())}
        lows = sorted(edges - {b""}) if start else [b"", *sorted(edges - {b""})]
        if b"" in before and start:
            lows.insert(0, b"")
        after: dict[bytes, Segment] = {}
        for low, high in zip(lows, [*lows[1:], b""], strict=True):
            lifted = mark if start <= low and (not end or low < end) else 0
            value = max(self.of(low), lifted)
            if value:
                after[low] = (high, value)
        self._segments, self._starts = after, sorted(after)
        rows: Rows = [_row(low, segment) for low, segment in after.items() if before.get(low) != segment]
        return rows + [(MARK + low, None) for low in before if low not in after]


def _row(start: bytes, segment: Segment) -> tuple[bytes, bytes]:
    end, mark = segment
    return MARK + start, mark.to_bytes(MARK_BYTES, "big") + end
