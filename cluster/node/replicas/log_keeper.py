"""Frees the segments of a node's write-ahead log in the background, without holding up the event loop.

After each new segment, the replicas are restated one by one, each right after its checkpoint, when its log in memory is
short. The older segments can then be retired (:mod:`cluster.store.history`).
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection
from typing import Final

from cluster.node.config import Limits
from cluster.node.replicas.driver import GroupDriver
from cluster.store.history import History
from cluster.store.wal import Wal
from cluster.world import World

QUICKLY_STATED_BYTES: Final = 2 << 20
SEGMENTS_BEHIND_MAX: Final = 3
"""A longer log, as of a log replica in a long outage, is restated only after so many segments."""
PIECE_BYTES: Final = 256 << 10
STATEMENT_BYTES: Final = 4 << 10
"""What a statement counts for at least."""
SPARSE: Final = 1 / 4
"""A segment with a smaller share of kept entries is rewritten, which frees three times what it writes."""
FREE_TO_STAY: Final = 3 / 16
"""The share of the disk that must be free. Tables and votes come first."""


class LogKeeper:
    """``drivers`` returns the node's replicas of both kinds."""

    def __init__(
        self, world: World, limits: Limits, wal: Wal, history: History, drivers: Callable[[], Collection[GroupDriver]]
    ) -> None:
        self._world = world
        self._limits = limits
        self._wal = wal
        self._history = history
        self._drivers = drivers
        self._unpaced_bytes = 0
        self._live_before: Counter[int] = Counter()
        self._is_rewriting = False

    @property
    def segment(self) -> int:
        """The number of the segment that is being written."""
        return self._wal.segments()[-1].number

    async def restate(self, driver: GroupDriver, *, however_long: bool = False) -> None:
        """Restate a replica if it needs an older segment."""
        if driver.closed or not (behind := self._wal.segments_behind(driver.stream)):
            return
        if however_long or behind >= SEGMENTS_BEHIND_MAX or driver.group.held_bytes() <= QUICKLY_STATED_BYTES:
            await self._rest(max(driver.restate(), STATEMENT_BYTES))

    async def _rest(self, size: int) -> None:
        self._unpaced_bytes += size
        if self._unpaced_bytes >= PIECE_BYTES:
            seconds, self._unpaced_bytes = self._unpaced_bytes / self._limits.copy_bytes_per_s, 0
            await self._wal.sync()
            await self._world.sleep(seconds)

    async def retire(self, *, however_long: bool = False) -> int:
        """Restate the other replicas, and retire the segments that no vote needs then. Returns their number."""
        for driver in self._drivers():
            await self.restate(driver, however_long=however_long)
        return await self._history.retire(lambda: [driver.stream for driver in self._drivers()])

    def compact(self) -> None:
        """Begin to rewrite the sparse segments. One whose entries are still being let go of will die by itself."""
        live, before = self._history.live_bytes(), self._live_before
        self._live_before = live
        sparse = []
        for segment in self._history.segments():
            if live[segment.number] == before[segment.number] < SPARSE * segment.bytes:
                sparse.append(segment.number)
        if sparse and not self._is_rewriting:
            self._is_rewriting = True
            self._world.spawn(self._rewrite(sparse), "log-rewrite")

    async def _rewrite(self, segments: list[int]) -> None:
        for segment in segments:
            await self._history.rewrite(segment, self._rest)
            self._world.probe("log-rewritten")
        self._is_rewriting = False

    @property
    def has_retired(self) -> bool:
        return bool(self._history.segments())

    async def free_disk(self) -> None:
        """Delete the retired segments that nobody holds, and then the oldest ones while the disk is short of space."""
        await self._history.delete_dead()
        for segment in self._history.segments():
            free, size = self._world.log.space()
            if free >= FREE_TO_STAY * size:
                return
            groups = await self._history.give_up(segment.number)
            self._world.event("log-given-up", file=segment.name, groups=groups, why="no room")

    async def renew(self, damaged: Collection[int]) -> int:
        """Do without segments that are damaged on disk. Votes are restated from memory; of the entries that have left
        it, those that can be read are rewritten. Returns the number of segments that were retired."""
        await self._wal.roll()
        count = await self.retire(however_long=True)
        for segment in damaged:
            await self._history.rewrite(segment, self._rest)
        return count
