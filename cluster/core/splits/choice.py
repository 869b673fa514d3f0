"""Where a partition is split, and when a split would not help [P22 §4.4].

For consumption the key is the one that halves the requests seen lately, wherever in the range that is. Two kinds of
traffic gain nothing from any key: that to one item, and that which moves through the keys in order, since all of it
would go to one child. For size the key halves the bytes.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from cluster.core.keys import HASH_BYTES
from cluster.core.side import END
from cluster.core.splits.lineage import Range

SIZE, CONSUMPTION, ASKED = "size", "consumption", "asked"
HOT_ITEM, ONE_COLLECTION, ASCENDING, DESCENDING = "hot-item", "one-collection", "ascending", "descending"

NO_USE = {
    HOT_ITEM: "a single item takes most of its requests",
    ONE_COLLECTION: "it is mostly one item collection, which local indexes keep together",
    ASCENDING: "its keys are used in ascending order",
    DESCENDING: "its keys are used in descending order",
}
"""Why a partition stays as it is, in words."""

SAMPLE_MIN = 48
SAMPLE_MAX = 512
"""Requests that a choice rests on."""
LESSER_SHARE_MIN = 0.12
"""What the child that gets less must get for a split to be worth it."""
MARKS_MAX = 1024
"""Keys that are remembered while a partition is weighed."""


class Advice(NamedTuple):
    """Advice on a partition split. ``why``: :data:`SIZE` or :data:`CONSUMPTION` with a key, or in :data:`NO_USE`."""

    why: str
    key: bytes = b""


def can_cut(group: Range, key: bytes, *, collections: bool) -> bool:
    """Whether a group may be split at a key. ``collections``: item collections must stay whole."""
    if len(key) < HASH_BYTES or (collections and len(key) > HASH_BYTES):
        return False
    # Backward reads find their first partition by cluster.core.keys.below, which cannot pass such a run of bytes.
    return key > max(group.start, END) and group.holds(key) and b"\xff" * HASH_BYTES not in key


def middle(group: Range) -> bytes:
    """The hash halfway through a range."""
    low = int.from_bytes(group.start[:HASH_BYTES], "big")
    high = int.from_bytes(group.end[:HASH_BYTES], "big") if group.end else 1 << 8 * HASH_BYTES
    return ((low + high) // 2).to_bytes(HASH_BYTES, "big")


def halve(group: Range, weighed: Sequence[tuple[bytes, int]], *, collections: bool) -> tuple[bytes, float]:
    """Find the split key that divides sorted, weighted keys most evenly, and the smaller side's share (0 if none)."""
    total = sum(weight for _, weight in weighed)
    best, lesser, left, before = b"", 0, 0, b""
    for key, weight in weighed:
        cut = key if key[:HASH_BYTES] == before[:HASH_BYTES] else key[:HASH_BYTES]
        if min(left, total - left) > lesser and can_cut(group, cut, collections=collections):
            best, lesser = cut, min(left, total - left)
        left, before = left + weight, key
    return best, lesser / total if total else 0.0


def for_consumption(group: Range, asked: Sequence[bytes], *, collections: bool) -> Advice:
    """What to do about a hot partition, by the keys of at least :data:`SAMPLE_MIN` requests, the oldest first."""
    counts = Counter(asked)
    key, share = halve(group, sorted(counts.items()), collections=collections)
    if share < LESSER_SHARE_MIN:
        return Advice(ONE_COLLECTION if collections and 2 * max(counts.values()) < len(asked) else HOT_ITEM)
    # Would the key that the earlier requests suggest have parted the later ones?
    earlier, later = asked[: len(asked) // 2], asked[len(asked) // 2 :]
    tried, promised = halve(group, sorted(Counter(earlier).items()), collections=collections)
    above = sum(one >= tried for one in later) / len(later)
    if min(above, 1 - above) < promised / 4:
        return Advice(ASCENDING if above > 0.5 else DESCENDING)
    return Advice(CONSUMPTION, key)


class Weights:
    """The bytes of a partition's rows along its keys, in bounded memory. Exact for the first few thousand rows, then
    estimated from a sample that grows with the logarithm of their number."""

    def __init__(self) -> None:
        self.total = 0
        self.marks: list[tuple[bytes, int]] = []
        """Keys, each with the bytes from it up to the next one."""
        self._step = 1
        self._rows = 0

    @property
    def stride(self) -> int:
        """One in so many of the next rows is wanted."""
        return max(1, self._rows // MARKS_MAX)

    def add(self, sample: Iterable[tuple[bytes, int]]) -> None:
        """Take the next keys and sizes, in key order, sampled at the current stride."""
        stride = self.stride
        for key, size in sample:
            self._rows += stride
            self.total += stride * size
            self._mark(key, stride * size)
        if len(self.marks) > MARKS_MAX:
            marks, self.marks, self._step = self.marks, [], 2 * self.total // MARKS_MAX
            for key, size in marks:
                self._mark(key, size)

    def _mark(self, key: bytes, size: int) -> None:
        if self.marks and self.marks[-1][1] < self._step:
            self.marks[-1] = (self.marks[-1][0], self.marks[-1][1] + size)
        else:
            self.marks.append((key, size))
