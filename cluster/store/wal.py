"""The write-ahead log of a node: one sequential file for all its replicas, made durable by group commit.

How the host uses it::

    wal, recovery = Wal.open(world.log, store_id=..., incarnation=..., fresh=..., segment_bytes=..., offload=...)
    ... rebuild every group from recovery.by_group(); quarantine where recovery.quarantined(group) ...
    wal.restate_with(statements)           # yields (group, record) with each group's hard state
    world.spawn(wal.keep_marked(world.sleep), "wal-marks")

    wal.append(group, slot, record)        # never blocks, costs microseconds; slot HARD_STATE for hard state
    await wal.sync()                       # everything appended so far, by anybody, is durable
    ... only now say that it is ...
    await wal.trim(keep)                   # after checkpoints

Guarantees. Records come back in the order they were appended. :meth:`Wal.sync` returns only after an ``fdatasync`` that
began after the last append it covers. Concurrent callers share one. A write or sync that fails kills the log for ever:
every later :meth:`Wal.sync` raises :class:`DiskFailed`, and nothing more becomes durable. What was lost is for the next
life of the node to find out, which reads the log from the disk.

Records with slot :data:`HARD_STATE` state a group's *hard state* in full (promise, identity...): the last one wins.
Each new segment begins with such a statement of every group, so a segment is needed only for its log entries.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from typing import Any

from cluster.core.probes import probe
from cluster.store.batch import ENTRY, GROUP_BYTES_MAX, HARD_STATE, seal
from cluster.store.files import Offload
from cluster.store.recovery import (
    STATE_NAME,
    LogState,
    RecoveredLog,
    SegmentFile,
    encode_state,
    examine,
    recover,
    segment_name,
    sound_bytes,
)
from cluster.world import DiskFailed, LogDirectory, LogFile, Space

MARK_INTERVAL_S = 0.25
MARK_INTERVALS_MAX = 8
"""Under steady writing the mark is written every so many intervals only: each costs two syncs beside the log's."""

QUICKLY_STATED_BYTES = 2 << 20
"""A statement up to this size holds nobody up."""

RESERVE = 16
"""A node stops writing when less than this part of its disk is free. That is room for its next life, which states every
group's hard state once more before older log can go."""
ROOM_TO_RETURN = 8
"""One that stopped for want of room returns when this part is free, lest it stop again at once."""

Statements = Callable[[], Iterable[tuple[str, bytes]]]
"""Yields (group, record) stating each group's hard state as of now, everything appended so far included."""
Keep = Callable[[str], int | None]
"""The lowest slot of a group that the log must still hold, or None where the group is gone from this node."""

UNTOUCHED = HARD_STATE - 1
_pack = ENTRY.pack


def lack_of_room(space: Space, part: int) -> str:
    """Return a "disk is full" message if less than 1/``part`` of the disk is free, else an empty string."""
    free, size = space
    if free * part >= size:
        return ""
    return f"the disk is full: {free >> 10:,} of {size >> 10:,} KiB are free, {size // part >> 10:,} are needed"


async def _inline(function: Callable[..., Any], *args: Any) -> Any:
    return function(*args)


class _Chain:
    """The state of one group's chain: its consecutively numbered records in the write-ahead log."""

    __slots__ = ("begins", "group", "name", "ordinal", "slot_max")

    def __init__(self, group: str, ordinal: int, *, begins: bool) -> None:
        self.group = group
        self.name = group.encode()
        self.ordinal = ordinal
        self.begins = begins
        """True until the chain's first record is appended."""
        self.slot_max = UNTOUCHED
        """Highest slot appended since the last batch was sealed."""
        if not 0 < len(self.name) <= GROUP_BYTES_MAX:
            raise ValueError(f"a group's name takes 1 to {GROUP_BYTES_MAX} bytes, {group!r} does not")


class Wal:
    """The write-ahead log shared by all replicas of a node. One per node; used from the event loop only."""

    def __init__(
        self,
        directory: LogDirectory,
        recovery: RecoveredLog,
        *,
        store_id: int,
        incarnation: int,
        offload: Offload,
        segment_bytes: int,
    ) -> None:
        """Set up a recovered write-ahead log and create its next segment. Callers use :meth:`open` instead."""
        self._directory = directory
        self._verdict = recovery.verdict
        self._store = store_id
        self._offload = offload
        self._segment_bytes = segment_bytes
        self._full_at = segment_bytes
        """The size at which the segment is full: what its statement takes comes on top, or one that outgrew a segment
        (much log is kept while followers or the archive are away) would begin another with every batch."""
        self._statements: Statements | None = None
        self._weigh: Callable[[], int] = lambda: 0
        self._chains = {
            group: _Chain(group, ordinal, begins=False)
            for group, ordinal in recovery.ordinals.items()
            if not recovery.quarantined(group)
        }
        self._entries: list[bytes] = []
        self._bodies: list[bytes] = []
        self._touched: list[_Chain] = []
        self._begun: list[str] = []
        """Groups whose chains began in what is pending."""
        self._voiding: list[str] = []
        """Groups whose chains began in what is written; once it is durable, their earlier chains hold no segment."""
        self._appended = 0
        self._durable = 0
        self._sequence = recovery.durable
        """Sequence of the last batch written."""
        self._synced = recovery.durable
        """Sequence of the last batch known to be durable."""
        self._check = recovery.check
        self._failure: str | None = None
        self._flying = False
        self._waiters: list[tuple[int, asyncio.Future[None]]] = []
        self._marked = LogState(-1, -1)
        self._unmarked = asyncio.Event()
        """Set while batches are synced that no mark covers."""
        self._marking = asyncio.Lock()
        self._number = self._first_ordinal = incarnation << 32
        """The first segment of this life, and what new chains count from: above anything of an earlier life."""
        self._segments = recovery.segments
        self._restated: tuple[int, int] | None = None
        """(segment number, append count) of the newest statement of every group's hard state."""
        self._file: LogFile = self._directory.create(segment_name(self._number))
        self._segments.append(SegmentFile(self._file.name, self._number, self._sequence + 1, {}))

    @classmethod
    def open(
        cls,
        directory: LogDirectory,
        *,
        store_id: int,
        incarnation: int,
        fresh: bool,
        offload: Offload = _inline,
        segment_bytes: int,
    ) -> tuple[Wal, RecoveredLog]:
        """Recover the log and open it for writing, in a new segment; blocks, as nothing else can run before it.

        ``store_id``, ``incarnation`` and ``fresh`` are the superblock's. Damage never raises: it is in the recovery,
        and every group for which :meth:`RecoveredLog.quarantined` holds must :meth:`begin` anew before its next append.
        Raises :class:`DiskFailed` where the disk refuses writes.
        """
        recovery = recover(directory, store_id, fresh=fresh)
        wal = cls(
            directory,
            recovery,
            store_id=store_id,
            incarnation=incarnation,
            offload=offload,
            segment_bytes=segment_bytes,
        )
        state = wal._state()
        directory.write_small(STATE_NAME, encode_state(store_id, state))
        wal._marked = state
        return wal, recovery

    # --- appending ---

    def append(self, group: str, slot: int, record: bytes) -> int:
        """Add a record; returns its sequence number, which :meth:`durable` will reach unless the log is dead or dies.

        Never blocks, never writes. Raises ValueError for a quarantined group that has not begun anew.
        """
        chain = self._chains.get(group)
        if chain is None:
            chain = self._new_chain(group)
        chain.ordinal = ordinal = chain.ordinal + 1
        if slot > chain.slot_max:
            if chain.slot_max == UNTOUCHED:
                self._touched.append(chain)
            chain.slot_max = slot
        name = chain.name
        begins = chain.begins
        if begins:
            chain.begins = False
            self._begun.append(group)
        self._entries.append(_pack(slot, ordinal, len(record), begins, len(name)) + name)
        self._bodies.append(record)
        self._appended = appended = self._appended + 1
        return appended

    def begin(self, group: str) -> None:
        """Start a new chain for ``group``: the next record voids all its earlier ones, and lifts a quarantine.

        For a replica that is created here, and for one that returns under a new identity after it was quarantined.
        """
        chain = self._chains.get(group)
        if chain is None:
            self._chains[group] = _Chain(group, self._first_ordinal, begins=True)
        else:
            chain.begins = True

    def _new_chain(self, group: str) -> _Chain:
        if self._verdict.quarantined(group):
            raise ValueError(
                f"group {group} lost synced records here and is quarantined: begin() it under a new identity first"
            )
        chain = self._chains[group] = _Chain(group, self._first_ordinal, begins=True)
        return chain

    # --- durability ---

    @property
    def durable(self) -> int:
        """Records up to this sequence number are durable."""
        return self._durable

    @property
    def failed(self) -> bool:
        """True once a write or sync failed: the log is dead."""
        return self._failure is not None

    async def sync(self) -> None:
        """Return once everything appended before the call is durable. Concurrent callers share one ``fdatasync``.

        Raises :class:`DiskFailed`, now and on every later call, if that cannot be had. Cancelling a caller is harmless.
        """
        target = self._appended
        while self._durable < target:
            if self._failure is not None:
                raise self._dead()
            if self._flying:
                await self._wait(target)
            else:
                await self._fly()
        if self._failure is not None:
            raise self._dead()

    async def _wait(self, target: int) -> None:
        """Wait until a group commit covers ``target``, or until it is this caller's turn to run the next one."""
        waiter: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._waiters.append((target, waiter))
        try:
            await waiter
        except asyncio.CancelledError:
            if waiter.done() and not waiter.cancelled():
                self._wake()  # this caller was to fly next: hand that on
            raise

    async def _fly(self) -> None:
        """Run one group commit: write the pending records, sync the log, and wake the waiting callers."""
        self._flying = True
        try:
            if self._file.size >= self._full_at and self._worth_rolling():
                await self._roll()
            covered, sequence = self._write()
            await self._file.sync()
            self._durable = covered
            self._synced = sequence
            self._unmarked.set()
            if self._voiding:
                self._void_earlier_chains()
        except asyncio.CancelledError:
            raise  # written but not synced: the next flight syncs it; the file itself remembers a failure
        except BaseException as error:
            self._die(error)
            raise
        finally:
            self._flying = False
            self._wake()

    @probe("log-write")
    def _write(self) -> tuple[int, int]:
        """Encode the pending records as one batch and write it to the log file, without syncing."""
        if self._entries:
            sequence = self._sequence + 1
            pieces, zeros, check = seal(
                self._store,
                self._number,
                self._file.size,
                sequence,
                self._synced,
                self._check,
                self._entries,
                self._bodies,
            )
            for piece in pieces[:-1]:
                self._file.append(piece)
            self._file.append(pieces[-1], zeros)
            self._sequence = sequence
            self._check = check
            self._entries.clear()
            self._bodies.clear()
            segment = self._segments[-1]
            segment.bytes = self._file.size
            slots = segment.slots
            for chain in self._touched:
                if chain.slot_max >= slots.get(chain.group, HARD_STATE):
                    slots[chain.group] = chain.slot_max
                chain.slot_max = UNTOUCHED
            self._touched.clear()
            self._voiding += self._begun
            self._begun.clear()
        return self._appended, self._sequence

    def _void_earlier_chains(self) -> None:
        """Release a group's hold on older log segments once its new record chain, which supersedes them, is durable."""
        for group in self._voiding:
            for segment in self._segments[:-1]:
                segment.slots.pop(group, None)
        self._voiding.clear()

    def _wake(self) -> None:
        """Wake the waiters whose records are durable (all, if the log failed), plus one to run the next sync."""
        waiting = self._waiters
        self._waiters = []
        next_pilot = False
        for target, waiter in waiting:
            if waiter.done():
                continue
            if target <= self._durable or self._failure is not None:
                waiter.set_result(None)
            elif not next_pilot:
                next_pilot = True
                waiter.set_result(None)
            else:
                self._waiters.append((target, waiter))

    def _die(self, error: BaseException) -> None:
        if self._failure is None:
            self._failure = str(error) or type(error).__name__

    def _dead(self) -> DiskFailed:
        return DiskFailed(f"the write-ahead log is dead: {self._failure}")

    # --- segments ---

    def restate_with(self, statements: Statements, weigh: Callable[[], int] = lambda: 0) -> None:
        """Set the callback that yields every group's hard state, and append that state to the log now, so that older
        segments can be trimmed. ``weigh`` estimates the size of that state in bytes."""
        self._statements, self._weigh = statements, weigh
        self._restate()

    def _worth_rolling(self) -> bool:
        """Whether to start a new log segment now. It is postponed if most of the current one would be rewritten at
        once, which would stall the node when it is busiest: while log replicas copy a long log."""
        held = self._weigh()
        if held > max(QUICKLY_STATED_BYTES, self._file.size // 2):
            self._full_at = self._segment_bytes + held
        return self._file.size >= self._full_at

    def _restate(self) -> None:
        if self._statements is None:
            return
        stated = 0
        for group, record in list(self._statements()):
            self.append(group, HARD_STATE, record)
            stated += len(record)
        self._full_at = self._segment_bytes + stated
        self._restated = (self._number, self._appended)

    async def _roll(self) -> None:
        """Start a new log segment, which begins with the pending records and every group's hard state.

        Whatever was written to the old one is synced first, so that a torn tail can only be in the last segment.
        """
        covered, sequence = self._appended - len(self._entries), self._sequence
        await self._file.sync()
        self._durable, self._synced = max(self._durable, covered), sequence
        number = self._number = self._number + 1
        file = await self._offload(self._directory.create, segment_name(number))
        self._file.close()
        self._file = file
        self._segments.append(SegmentFile(file.name, number, self._sequence + 1, {}))
        self._restate()

    async def renew(self) -> int:
        """Write all in-memory state to a new log segment and delete the older ones; return how many were deleted. This
        repairs a segment that was damaged on disk while the running process still has its contents."""
        while self._flying:
            await self._wait(self._appended + 1)  # to be the next to fly
        if self._failure is not None:
            raise self._dead()
        self._flying = True
        try:
            await self._roll()
        except BaseException as error:
            self._die(error)
            raise
        finally:
            self._flying = False
            self._wake()
        await self.sync()
        return await self.trim(lambda group: None)

    async def examine(self, segment: SegmentFile) -> list[tuple[int, str]]:
        """Re-read a log segment from disk, bypassing the cache; return (offset, reason) for each corrupt place."""
        if segment not in self._segments:
            return []
        wrong: list[tuple[int, str]] = await self._offload(self._examine, segment.name, segment.bytes)
        return wrong

    def _examine(self, name: str, size: int) -> list[tuple[int, str]]:
        try:
            file = self._directory.open(name)
        except FileNotFoundError:
            return []  # trimmed meanwhile
        try:
            file.drop_cache()
            sound = sound_bytes(file, size, self._store)
            if sound == size:
                return []
            data = file.read_all()[:size]  # whole, to find what is sound behind the damage
        finally:
            file.close()
        if len(data) < size:
            return [(len(data), f"the file ends {size - len(data)} bytes early"), *examine(name, data, self._store)]
        return examine(name, data, self._store) or [(sound, "what was read first was not sound, what was read then is")]

    def segments(self) -> list[SegmentFile]:
        """Return the retained log segments, oldest first and the active one last. They show what prevents trimming."""
        return list(self._segments)

    async def trim(self, keep: Keep) -> int:
        """Delete the oldest log segments that are no longer needed; return how many were deleted.

        A segment goes when every group's entries in it lie below ``keep(group)``, and a later segment durably states
        every group's hard state.
        """
        count = 0
        restated = self._restated
        if restated is None or restated[1] > self._durable:
            return 0
        for segment in self._segments[:-1]:
            if segment.number >= restated[0] or any(
                slot > HARD_STATE and (lowest := keep(group)) is not None and lowest <= slot
                for group, slot in segment.slots.items()
            ):
                break
            count += 1
        if count:
            going = self._segments[:count]
            del self._segments[:count]
            await self.mark()
            try:
                for segment in going:
                    await self._offload(self._directory.remove, segment.name)
            except DiskFailed as error:
                self._die(error)
                raise
            self._forget_ended_chains()
        return count

    def _forget_ended_chains(self) -> None:
        """Each log replica has a chain of its own, so faults would add to them without end."""
        written = {group for segment in self._segments for group in segment.slots}
        self._chains = {
            group: chain
            for group, chain in self._chains.items()
            if group in written or chain.begins or chain.slot_max != UNTOUCHED
        }

    # --- durable marks ---

    def _state(self) -> LogState:
        return LogState(self._synced, self._segments[0].first_sequence)

    async def mark(self) -> None:
        """Persist the log's synced high-water mark if it moved, so that damage up to it is recognised as data loss."""
        async with self._marking:
            if self._failure is not None:
                raise self._dead()
            state = self._state()
            if state != self._marked:
                try:
                    await self._offload(self._directory.write_small, STATE_NAME, encode_state(self._store, state))
                except DiskFailed as error:
                    self._die(error)
                    raise
                self._marked = state
            if state == self._state():
                self._unmarked.clear()

    async def keep_marked(self, sleep: Callable[[float], Awaitable[None]], interval_s: float = MARK_INTERVAL_S) -> None:
        """Persist the log's synced high-water mark when writes pause for ``interval_s``, and periodically under steady
        writes. Sleeps while the mark is current. The host runs this as a background task.

        Until a synced batch is marked (by the next batch, or by this), bit rot in it would pass for a torn tail; until
        this mark, so would a truncated file. Ends by :class:`DiskFailed`, also where the disk is nearly full: the log
        itself is then as good as before.
        """
        while True:
            await self._unmarked.wait()
            seen, intervals = -1, 0
            while self._synced != seen and intervals < MARK_INTERVALS_MAX:
                seen = self._synced
                await sleep(interval_s)
                intervals += 1
            await self.mark()
            if lacking := lack_of_room(self._directory.space(), RESERVE):
                raise DiskFailed(lacking)

    async def close(self) -> None:
        """Sync the log, persist its high-water mark and close it, for a clean stop. Skipping this loses no data."""
        await self.sync()
        await self.mark()
        self._die(DiskFailed("it was closed"))
        self._file.close()
