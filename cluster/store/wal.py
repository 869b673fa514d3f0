"""The write-ahead log of a node: one sequential file for all its replicas, made durable by group commit.

How the host uses it::

    wal, recovery = Wal.open(world.log, store_id=..., incarnation=..., fresh=..., segment_bytes=..., offload=...)
    ... rebuild every group from recovery.by_group(); quarantine where recovery.quarantined(group) ...
    wal.restate(group, records)            # for each group: records that restore it by themselves
    world.spawn(wal.keep_marked(world.sleep), "wal-marks")

    wal.append(group, slot, record)        # never blocks, costs microseconds; slot HARD_STATE for hard state
    await wal.sync()                       # everything appended so far, by anybody, is durable
    ... only now say that it is ...
    await wal.retire(await wal.superseded(groups))     # after restating them in a later segment

Guarantees. Records come back in the order they were appended. :meth:`Wal.sync` returns only after an ``fdatasync`` that
began after the last append it covers. Concurrent callers share one. A write or sync that fails kills the log for ever:
every later :meth:`Wal.sync` raises :class:`DiskFailed`, and nothing more becomes durable. What was lost is for the next
life of the node to find out, which reads the log from the disk.

A segment is needed for votes until every group has been *restated* in a later one. The host does that group by group,
each when its log is short, so that a new segment costs nothing. The log remembers the :class:`Extent` of each entry,
by which :mod:`cluster.store.history` finds it after it has left memory.
"""

from __future__ import annotations

import asyncio
from bisect import bisect_left, bisect_right
from collections.abc import Awaitable, Callable, Collection, Iterable, Sequence
from typing import Any, NamedTuple

from cluster.core.probes import probe
from cluster.store.batch import ENTRY, GROUP_BYTES_MAX, HARD_STATE, seal
from cluster.store.files import Offload
from cluster.store.recovery import (
    NONE_RETIRED,
    STATE_NAME,
    LogState,
    RecoveredLog,
    Retired,
    SegmentFile,
    encode_state,
    examine,
    recover,
    segment_name,
    sound_bytes,
)
from cluster.world import DiskFailed, LogDirectory, LogFile

MARK_INTERVAL_S = 0.25
MARK_INTERVALS_MAX = 8
"""Under steady writing the mark is written every so many intervals only: each costs two syncs beside the log's."""

NO_SLOT = 1 << 62
_pack = ENTRY.pack


async def _inline(function: Callable[..., Any], *args: Any) -> Any:
    return function(*args)


class Extent(NamedTuple):
    """The batch that holds a group's entries from slot ``first`` up to the ``first`` of its next place."""

    first: int
    segment: int
    offset: int
    length: int


def _first_of(place: Extent) -> int:
    return place.first


class _Chain:
    """The state of one group's chain: its consecutively numbered records in the write-ahead log."""

    __slots__ = ("begins", "group", "is_touched", "name", "ordinal", "places", "slot_min", "stated_in")

    def __init__(self, group: str, ordinal: int, *, begins: bool) -> None:
        self.group = group
        self.name = group.encode()
        self.ordinal = ordinal
        self.begins = begins
        """True until the chain's first record is appended."""
        self.is_touched = False
        """Whether it has records that are not written yet."""
        self.slot_min = NO_SLOT
        """The lowest slot among those."""
        self.places: list[Extent] = []
        self.stated_in = 0
        """The number of the segment from which on its records restore it; 0 before it is restated in this life."""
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
        """The size at which the segment is full. Statements come on top, or many of them would fill a segment by
        themselves, and be due again."""
        self._chains = {
            group: _Chain(group, ordinal, begins=False)
            for group, ordinal in recovery.ordinals.items()
            if not recovery.quarantined(group)
        }
        self._entries: list[bytes] = []
        self._bodies: list[bytes] = []
        self._touched: list[_Chain] = []
        self._appended = 0
        self.written_bytes = 0
        """In this life."""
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
        self._file: LogFile = self._directory.create(segment_name(self._number))
        self._segments.append(SegmentFile(self._file.name, self._number, self._sequence + 1, set()))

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
        retired: Retired = NONE_RETIRED,
    ) -> tuple[Wal, RecoveredLog]:
        """Recover the log and open it for writing, in a new segment; blocks, as nothing else can run before it.

        ``store_id``, ``incarnation`` and ``fresh`` are the superblock's. Damage never raises: it is in the recovery,
        and every group for which :meth:`RecoveredLog.quarantined` holds must :meth:`begin` anew before its next append.
        Raises :class:`DiskFailed` where the disk refuses writes.
        """
        recovery = recover(directory, store_id, fresh=fresh, retired=retired)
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
        if not chain.is_touched:
            chain.is_touched = True
            self._touched.append(chain)
        if HARD_STATE < slot < chain.slot_min:
            chain.slot_min = slot
        name = chain.name
        begins = chain.begins
        chain.begins = False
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

    def resume(self, group: str) -> None:
        """Let records be appended for a name on which no vote rests, even if some of its earlier ones are lost."""
        if group not in self._chains:
            self.begin(group)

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
            if self._file.size >= self._full_at:
                await self._roll()
            covered, sequence = self._write()
            await self._file.sync()
            self._durable = covered
            self._synced = sequence
            self._unmarked.set()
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
            sequence, offset = self._sequence + 1, self._file.size
            pieces, zeros, check = seal(
                self._store,
                self._number,
                offset,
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
            self._note_batch(offset)
        return self._appended, self._sequence

    def _note_batch(self, offset: int) -> None:
        """Record where the pending records were written."""
        segment = self._segments[-1]
        segment.bytes = end = self._file.size
        self.written_bytes += end - offset
        for chain in self._touched:
            chain.is_touched = False
            segment.groups.add(chain.group)
            if chain.slot_min == NO_SLOT:
                continue
            places = chain.places
            while places and places[-1].first >= chain.slot_min:  # an entry replaces those from its slot on
                places.pop()
            places.append(Extent(chain.slot_min, segment.number, offset, end - offset))
            chain.slot_min = NO_SLOT
        self._touched.clear()

    def take_places(self, group: str, first: int, last: int) -> list[Extent]:
        """Where a group's durable entries ``first .. last`` are. Those up to ``last`` cannot be asked for again."""
        places = self._chains[group].places
        begin, end = bisect_right(places, first, key=_first_of) - 1, bisect_right(places, last, key=_first_of)
        assert begin >= 0, f"slot {first} of {group} was not written in this life"
        taken = [places[begin]._replace(first=first), *places[begin + 1 : end]]
        del places[: end - 1]  # the last may hold later entries, too
        return taken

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

    def restate(self, group: str, records: Iterable[tuple[int, bytes]]) -> int:
        """Append (slot, record) pairs that restore a group without any earlier record. Returns their size."""
        size = 0
        for slot, record in records:
            self.append(group, slot, record)
            size += len(record)
        self._chains[group].stated_in = self._number
        self._full_at += size
        return size

    def segments_behind(self, group: str) -> int:
        """How many segments have been begun since a group was restated."""
        return self._number - self._chains[group].stated_in

    async def _roll(self) -> None:
        """Start a new log segment, which begins with the pending records.

        Whatever was written to the old one is synced first, so that a torn tail can only be in the last segment.
        """
        covered, sequence = self._appended - len(self._entries), self._sequence
        await self._file.sync()
        self._durable, self._synced = max(self._durable, covered), sequence
        number = self._number = self._number + 1
        file = await self._offload(self._directory.create, segment_name(number))
        self._file.close()
        self._file = file
        self._segments.append(SegmentFile(file.name, number, self._sequence + 1, set()))
        self._full_at = self._segment_bytes

    async def roll(self) -> None:
        """Start a new segment now, so that the others can be retired."""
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

    async def examine(self, segment: SegmentFile) -> list[tuple[int, str]]:
        """Re-read a log segment from disk, bypassing the cache; return (offset, reason) for each corrupt place."""
        wrong: list[tuple[int, str]] = await self._offload(self._examine, segment.name, segment.bytes)
        return wrong

    def _examine(self, name: str, size: int) -> list[tuple[int, str]]:
        try:
            file = self._directory.open(name)
        except FileNotFoundError:
            return []  # deleted meanwhile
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
        """The segments on which votes may rest, oldest first and the active one last."""
        return list(self._segments)

    async def superseded(self, groups: Iterable[str]) -> list[SegmentFile]:
        """The oldest segments, which none of the node's ``groups`` needs any more for its votes."""
        needed = min((self._chains[group].stated_in for group in groups), default=self._number)
        await self.sync()  # the statements, and the end of any group that is not among these
        return [segment for segment in self._segments if segment.number < needed]

    def sequence_after(self, segment: SegmentFile) -> int:
        return self._segments[self._segments.index(segment) + 1].first_sequence

    async def retire(self, segments: Sequence[SegmentFile], kept: Collection[int] = ()) -> None:
        """Take superseded segments out of the log, and delete them unless their numbers are ``kept``."""
        if not segments:
            return
        del self._segments[: len(segments)]
        await self.mark()
        try:
            for segment in segments:
                if segment.number not in kept:
                    await self._offload(self._directory.remove, segment.name)
        except DiskFailed as error:
            self._die(error)
            raise
        self._forget_retired()

    def _forget_retired(self) -> None:
        """Each log replica has a chain of its own, so faults would add to them without end."""
        written = {group for segment in self._segments for group in segment.groups}
        oldest = self._segments[0].number
        for group, chain in list(self._chains.items()):
            if group in written or chain.begins or chain.is_touched:
                del chain.places[: bisect_left(chain.places, oldest, key=lambda place: place.segment)]
            else:
                del self._chains[group]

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

    async def keep_marked(
        self,
        sleep: Callable[[float], Awaitable[None]],
        interval_s: float = MARK_INTERVAL_S,
        on_mark: Callable[[], None] = lambda: None,
    ) -> None:
        """Persist the log's synced high-water mark when writes pause for ``interval_s``, and periodically under steady
        writes. Sleeps while the mark is current. The host runs this as a background task.

        Until a synced batch is marked (by the next batch, or by this), bit rot in it would pass for a torn tail; until
        this mark, so would a truncated file. Ends by :class:`DiskFailed`.
        """
        while True:
            await self._unmarked.wait()
            seen, intervals = -1, 0
            while self._synced != seen and intervals < MARK_INTERVALS_MAX:
                seen = self._synced
                await sleep(interval_s)
                intervals += 1
            await self.mark()
            on_mark()

    async def close(self) -> None:
        """Sync the log, persist its high-water mark and close it, for a clean stop. Skipping this loses no data."""
        await self.sync()
        await self.mark()
        self._die(DiskFailed("it was closed"))
        self._file.close()
