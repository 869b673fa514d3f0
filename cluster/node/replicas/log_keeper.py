"""Frees the segments of a node's write-ahead log in the background, without holding up the event loop.

After each new segment, the replicas are restated one by one, each right after its checkpoint, when its log in memory is
short. The older segments can then be retired (:mod:`cluster.store.history`).
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Iterable
from typing import Final

from cluster.core.capacity.room import CRAMPED, FOR_OLD_LOG, STEP, DiskUse
from cluster.node.config import Limits
from cluster.node.replicas.driver import GroupDriver
from cluster.store.history import History
from cluster.store.recovery import SegmentFile
from cluster.store.wal import Wal
from cluster.world import World

QUICKLY_STATED_BYTES: Final = 2 << 20
SEGMENTS_BEHIND_MAX: Final = 3
"""A longer log, as of a replica whose B-tree is being rebuilt, is restated only after so many segments."""
PIECE_BYTES: Final = 256 << 10
STATEMENT_BYTES: Final = 4 << 10
"""What a statement counts for at least."""
SPARSE: Final = 1 / 4
"""A segment with a smaller share of kept entries is rewritten, which frees three times what it writes."""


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
        self._round_segment = 0
        """The segment that was being written when the latest round of statements began."""
        self._live_before: Counter[int] = Counter()
        self._is_rewriting = False

    @property
    def segment(self) -> int:
        """The number of the segment that is being written."""
        return self._wal.segments()[-1].number

    @property
    def written_bytes(self) -> int:
        return self._wal.written_bytes

    def _statement_bytes(self) -> int:
        return sum(driver.group.held_bytes() for driver in self._drivers())

    def use_when_restated(self) -> DiskUse:
        """With the next statements of all replicas, before which no segment can go."""
        use = self.disk_use()
        return use if use.has_free(CRAMPED) else use.with_more_log(self._statement_bytes())

    def is_worth_rolling(self) -> bool:
        """Whether the disk is short of space, and the current segment has much more than statements would take."""
        use = self.use_when_restated()
        if use.has_free(FOR_OLD_LOG):
            return False
        return self._wal.segments()[-1].bytes - self._statement_bytes() > STEP * use.size

    async def begin_round(self) -> None:
        if self.is_worth_rolling():
            await self._wal.roll()
        self._round_segment = self.segment

    async def restate(self, driver: GroupDriver, *, however_long: bool = False) -> None:
        """Restate a replica if it needs a segment from before this round. Statements may themselves fill segments."""
        if driver.closed:
            return
        behind = self._wal.segments_behind(driver.stream)
        if behind <= self.segment - self._round_segment:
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
        however_long = however_long or not self.disk_use().has_free(FOR_OLD_LOG)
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

    def _dispensable(self, segments: Iterable[SegmentFile]) -> list[SegmentFile]:
        """Those that have no entries of log replicas, or so few that they are worth rewriting."""
        held = self._history.held_bytes()
        return [segment for segment in segments if held[segment.number] <= SPARSE * segment.bytes]

    @property
    def can_give_up(self) -> bool:
        """Whether :meth:`free_disk` could make room."""
        return bool(self._dispensable(self._history.segments()))

    def disk_use(self) -> DiskUse:
        free, size = self._world.log.space()
        # A segment is in both lists while it is being retired.
        segments = {segment.number: segment for segment in (*self._wal.segments(), *self._history.segments())}.values()
        held = self._history.held_bytes()
        log = sum(segment.bytes - held[segment.number] for segment in self._dispensable(segments))
        return DiskUse(size, free, log, sum(segment.bytes for segment in segments) - log)

    async def free_disk(self) -> None:
        """Delete the retired segments that nobody holds, and then the oldest ones while the disk is short of space."""
        await self._history.delete_dead()
        for segment in self._dispensable(self._history.segments()):
            if self.disk_use().has_free(FOR_OLD_LOG):
                return
            groups = await self._history.give_up(segment.number)
            self._world.event("log-given-up", file=segment.name, groups=groups, why="no room")
            if self._history.held_bytes()[segment.number]:
                await self._history.rewrite(segment.number, self._rest)

    async def renew(self, damaged: Collection[int]) -> int:
        """Do without segments that are damaged on disk. Votes are restated from memory; of the entries that have left
        it, those that can be read are rewritten. Returns the number of segments that were retired."""
        await self._wal.roll()
        self._round_segment = self.segment
        count = await self.retire(however_long=True)
        for segment in damaged:
            await self._history.rewrite(segment, self._rest)
        return count
