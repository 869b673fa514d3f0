"""A replica's applied rows: what is in memory, in front of what is in the B-tree.

Applied writes go into the newest *memtable*, a plain dict. A memtable is sealed at a log position and then
written to the B-tree in one transaction, with that position in it; the log stays the authority, so nothing is lost if
memory is. Behind the memtables stands a bounded cache of clean rows (absent ones too, since most conditional puts
ask for one). Everything here runs on the event loop and touches no disk; :meth:`Rows.load` is handed what was read.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import OrderedDict
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from itertools import islice, starmap
from math import inf

from cluster.core.partition.budget import fair_limit
from cluster.core.probes import probe
from cluster.core.ranges import Row, overlay

ROW_OVERHEAD_BYTES = 120
SEALED_MAX = 2
"""Bulk writers pause while more sealed memtables than this wait for the B-tree."""

Write = tuple[bytes, bytes | None]
"""A key and its new row, or None for a deletion."""
MergedRange = tuple[Iterable[Row], tuple[bytes, bytes] | None]
"""Rows, to be consumed before anything more is applied, and the part of the range that is still to be read."""


class Miss:
    """Sentinel type for a row that is not in memory and must be read from the B-tree."""


MISS = Miss()


@dataclass(slots=True)
class Memtable:
    """The writes of consecutive log positions, ending at ``upto`` once it is sealed."""

    upto: int = 0
    sealed: bool = False
    barrier: bool = False
    """Sealed by a scrub barrier: the B-tree is digested at exactly ``upto``, before the next memtable is written."""
    rows: dict[bytes, bytes | None] = field(default_factory=dict)
    size: int = 0
    """The bytes that its rows take in memory; 0 until it is sealed."""
    _order: list[bytes] = field(default_factory=list)

    def order(self) -> list[bytes]:
        """The memtable's keys, sorted lazily so that writes cost nothing extra. Rows are only ever added, so the keys
        not yet sorted are the last ones in the dict."""
        missing = len(self.rows) - len(self._order)
        if missing:
            self._order += islice(reversed(self.rows), missing)
            self._order.sort()
        return self._order

    def between(self, start: bytes, end: bytes, reverse: bool) -> Iterator[tuple[bytes, bytes | None]]:
        """Iterate in order over rows with ``start <= key < end`` (``b""``: no end). Do not write meanwhile."""
        order = self.order()
        places = range(bisect_left(order, start), bisect_left(order, end) if end else len(order))
        return ((order[at], self.rows[order[at]]) for at in (reversed(places) if reverse else places))


class CacheBudget:
    """Limits the sum of a node's row caches, at the expense of the largest."""

    def __init__(self, bytes_max: float = inf) -> None:
        self._bytes_max = bytes_max
        self._sizes: dict[Rows, int] = {}
        self.bytes = 0

    def charge(self, rows: Rows, size: int) -> None:
        """Record the size of a cache."""
        self.bytes += size - self._sizes.pop(rows, 0)
        if size:
            self._sizes[rows] = size
        if self.bytes > self._bytes_max:
            limit = fair_limit(self._sizes.values(), 0.9 * self._bytes_max)  # below the budget, so this is rare
            self._sizes = {each: each.shrink(limit) for each in self._sizes}
            self.bytes = sum(self._sizes.values())


class BacklogBudget:
    """Limits the sum of a node's sealed memtables, by marking the replicas with the largest backlogs as congested."""

    def __init__(self, bytes_max: float = inf) -> None:
        self._bytes_max = bytes_max
        self._sizes: dict[Rows, int] = {}
        self.awaits_checkpoint: Callable[[], bool] = lambda: False
        """Whether the disk has no room for the rows of further log. That congests all replicas."""
        self.unlogged_bytes = 0
        """Of the rows that were accepted since the log was last synced."""

    def charge(self, rows: Rows, size: int) -> None:
        """Record the size of a backlog. A single memtable is the normal case, and so never congests its replica."""
        self._sizes[rows] = size
        limit = fair_limit(self._sizes.values(), self._bytes_max)
        for each, backlog in self._sizes.items():
            each.is_over_budget = backlog > limit and each.sealed > 1
        if not size:
            del self._sizes[rows]


class Rows:
    """The rows of one replica that are in memory."""

    def __init__(
        self, cache_bytes: int, budget: CacheBudget | None = None, backlogs: BacklogBudget | None = None
    ) -> None:
        self._budget = budget or CacheBudget()
        self._backlogs = backlogs or BacklogBudget()
        self.is_over_budget = False
        self.cache_bytes_max = cache_bytes
        self._cache_bytes = 0
        self._cache: OrderedDict[bytes, bytes | None] = OrderedDict()
        """Not a plain dict, which finds its first key by walking over all that were removed before it."""
        self._memtables: list[Memtable] = [Memtable()]
        self._loading: dict[bytes, bool] = {}  # key -> still trustworthy when the read comes back

    @property
    def dirty(self) -> int:
        """The number of rows not yet written to the B-tree."""
        return sum(len(g.rows) for g in self._memtables)

    @property
    def sealed(self) -> int:
        """The number of memtables that wait for the B-tree."""
        return len(self._memtables) - 1

    @property
    def congested(self) -> bool:
        """Whether further writes must wait for the B-tree, or they would exceed the node's memory or its disk."""
        return self.is_over_budget or self._backlogs.awaits_checkpoint()

    def expect(self, size: int) -> None:
        """Note rows that were accepted, and are yet to reach the log."""
        self._backlogs.unlogged_bytes += size

    @property
    def keeps_up(self) -> bool:
        """Whether the B-tree keeps up with the log. Bulk writers wait for this, well before clients are refused."""
        return self.sealed <= SEALED_MAX and not self.congested

    def _charge_backlog(self) -> None:
        self._backlogs.charge(self, sum(memtable.size for memtable in self._memtables))

    @property
    def newest_rows(self) -> int:
        """The number of rows in the active memtable."""
        return len(self._memtables[-1].rows)

    def get(self, key: bytes) -> bytes | Miss | None:
        """The row's image, None where it is known to be absent, :data:`MISS` where the B-tree must be asked."""
        for memtable in reversed(self._memtables):
            if key in memtable.rows:
                return memtable.rows[key]
        return self._cache.get(key, MISS)

    def _layers(self, start: bytes, end: bytes, reverse: bool) -> list[Iterator[tuple[bytes, bytes | None]]]:
        """One iterator over a key range for each non-empty memtable, newest first."""
        return [g.between(start, end, reverse) for g in reversed(self._memtables) if g.rows]

    def merge(self, stored: list[Row], complete: bool, start: bytes, end: bytes, reverse: bool) -> MergedRange:
        """Lay the memtables over rows that were just read from the B-tree, as far as those reach."""
        rest = None
        if not complete and reverse:
            rest, start = (start, stored[-1][0]), stored[-1][0]
        elif not complete:
            rest, end = (stored[-1][0] + b"\0", end), stored[-1][0] + b"\0"
        layers = self._layers(start, end, reverse)
        return overlay([*layers, stored], reverse=reverse) if layers else stored, rest

    @probe("row-apply")
    def apply(self, position: int, key: bytes, image: bytes | None) -> None:
        newest = self._memtables[-1]
        newest.upto = position
        newest.rows[key] = image

    @probe("rows-advance")
    def advance(self, position: int) -> None:
        """Advance the active memtable's log position without writing a row."""
        self._memtables[-1].upto = position

    def seal(self, *, barrier: bool = False, even_empty: bool = False) -> None:
        """Seal the active memtable and start a new one. Writing an empty one only advances the B-tree's position."""
        newest = self._memtables[-1]
        if newest.rows or barrier or even_empty:
            newest.sealed = True
            newest.barrier = barrier
            newest.size = size_of(newest.rows.items())
            self._memtables.append(Memtable(upto=newest.upto))
            self._charge_backlog()

    def underlay(self, position: int, rows: dict[bytes, bytes | None]) -> None:
        """Insert rows as the oldest memtable. Writing it makes the B-tree complete as of ``position``."""
        self._memtables.insert(0, Memtable(position, sealed=True, rows=rows, size=size_of(rows.items())))
        self._charge_backlog()

    def oldest_sealed(self) -> Memtable | None:
        """What is to be written to the B-tree next."""
        first = self._memtables[0]
        return first if first.sealed else None

    def written(self, memtable: Memtable) -> None:
        """Move the oldest memtable's rows to the clean cache, after they were written to the B-tree."""
        assert memtable is self._memtables[0]
        self._memtables.pop(0)
        self._charge_backlog()
        for key, image in memtable.rows.items():
            if key in self._loading:
                self._loading[key] = False
            self._remember(key, image)
        self.evict()

    def will_load(self, key: bytes) -> bool:
        """Note that ``key`` is about to be read; False if that is already under way."""
        if key in self._loading:
            return False
        self._loading[key] = True
        return True

    def load(self, key: bytes, image: bytes | None) -> None:
        """Take a row read from the B-tree, unless a newer one was written to it while the read was under way. It
        stays cached until the next :meth:`evict`."""
        if self._loading.pop(key) and key not in self._cache:
            self._remember(key, image)

    def abandon_load(self, key: bytes) -> None:
        self._loading.pop(key, None)

    def covered(self, position: int) -> None:
        """The B-tree was replaced by an image at ``position``: what is older is in it, what is newer stays to be
        written.

        A memtable that ends later may be written as a whole: it holds the last value of each of its rows, and for
        those last written at or before ``position`` that is what the image holds too.
        """
        self._memtables = [g for g in self._memtables if not g.sealed or g.upto > position]
        self._replaced()

    def clear(self, position: int) -> None:
        """Forget everything: the B-tree was replaced by a snapshot at ``position``."""
        self._memtables = [Memtable(upto=position)]
        self._replaced()

    def _replaced(self) -> None:
        self._charge_backlog()
        self._cache.clear()
        self._cache_bytes = 0
        self._loading = dict.fromkeys(self._loading, False)

    def _remember(self, key: bytes, image: bytes | None) -> None:
        cache = self._cache
        if key in cache:
            self._cache_bytes -= _weight(key, cache.pop(key))
        cache[key] = image  # newest last; the first is the next to go
        self._cache_bytes += _weight(key, image)

    def evict(self) -> None:
        """Shrink the cache to its own limit and to its share of the node's."""
        self._budget.charge(self, self.shrink(self.cache_bytes_max))

    def shrink(self, limit: float) -> int:
        """Drop the oldest cached rows beyond ``limit`` bytes; return the size of the rest."""
        while self._cache_bytes > limit:
            self._cache_bytes -= _weight(*self._cache.popitem(last=False))
        return self._cache_bytes

    def close(self) -> None:
        """Return the replica's share of the memory to the node."""
        self._backlogs.charge(self, 0)
        self._backlogs = BacklogBudget()  # a flush may still be under way
        self.cache_bytes_max = 0
        self.evict()


def _weight(key: bytes, image: bytes | None) -> int:
    return len(key) + (len(image) if image else 0) + ROW_OVERHEAD_BYTES


def size_of(rows: Iterable[Write]) -> int:
    """The approximate size of rows in memory."""
    return sum(starmap(_weight, rows))
