"""Decided entries that have left memory. They stay where the write-ahead log wrote them, and are read from there.

An entry comes here once it is in a checkpoint, so no vote and no recovery rests on it: followers that lag, streams and
the archive read it. One that is damaged or had to make room costs a snapshot, or a hole in the archive if the other
replicas lack it, too. Every read checks the checksums of the whole batch. Log replicas keep their decided entries here
as well. They have no checkpoint, so those never make room.

A segment that no vote needs is *retired*, and is deleted when no run is left in it. The few runs that keep a mostly
dead segment alive are rewritten to the end of the log, as in TiKV's raft-engine. Memory holds a few numbers for each
group and retired segment; :mod:`cluster.store.history_index` has the rest.
"""

from __future__ import annotations

import asyncio
from bisect import bisect_right
from collections import Counter
from collections.abc import Awaitable, Callable, Collection, Iterable, Iterator
from itertools import groupby
from typing import Final

from msgspec.structs import replace

from cluster.store.batch import HARD_STATE, parse
from cluster.store.files import Offload
from cluster.store.history_index import (
    INDEX,
    INDEX_SUFFIX,
    MANIFEST,
    REWRITTEN,
    STREAM_MARK,
    Batches,
    Manifest,
    Run,
    SegmentIndex,
    decode_file,
    decode_record,
    encode_file,
    encode_record,
    held_bytes,
    index_name,
)
from cluster.store.recovery import RecoveredLog, Retired, SegmentFile, segment_name
from cluster.store.wal import Wal
from cluster.world import LogDirectory

READ_BYTES_MAX: Final = 2 << 20
"""Of the batches that one read goes through. They also hold other groups' entries, and padding."""
REWRITE_BYTES: Final = 256 << 10

OnDamage = Callable[[str, int, str], None]
"""Is told the file, the offset and the reason."""


class Unreadable(Exception):
    """Its arguments are those of :data:`OnDamage`."""


def read_manifest(directory: LogDirectory, store: int) -> Manifest:
    """An empty one if it is missing or damaged. Recovery then deletes the retired segments."""
    manifest = decode_file(store, directory.read_small(MANIFEST), Manifest) or Manifest()
    names = set(directory.list())
    manifest.sizes = {number: size for number, size in manifest.sizes.items() if segment_name(number) in names}
    return manifest


def retired_in(manifest: Manifest) -> Retired:
    return Retired(set(map(segment_name, manifest.sizes)), manifest.floor)


class History:
    """One for each node; used from the event loop only. Disk work raises :class:`~cluster.world.DiskFailed`."""

    def __init__(self, wal: Wal, directory: LogDirectory, store: int, offload: Offload, on_damage: OnDamage) -> None:
        self._wal = wal
        self._directory = directory
        self._store = store
        self._offload = offload
        self._on_damage = on_damage
        self._runs: dict[str, list[Run]] = {}
        """By group, in the order of their slots. They do not overlap, but may leave gaps."""
        self._sizes: dict[int, int] = {}
        """Of the retired segments, oldest first."""
        self._floor = 0
        self._loaded: tuple[int, SegmentIndex] = (0, {})
        self._moving = asyncio.Lock()
        """Held while segments are retired or deleted, or entries are rewritten."""

    def recover(self, manifest: Manifest, recovery: RecoveredLog) -> None:
        """Take over what earlier lives have kept, and delete the files that nothing refers to. Blocks."""
        self._floor, self._sizes = manifest.floor, manifest.sizes
        if recovery.quarantined(INDEX):
            # A lost record may have said that runs are void, because another log has begun under their group's name.
            if manifest.runs:
                self._directory.write_small(MANIFEST, encode_file(self._store, replace(manifest, runs={})))
        else:
            self._replay(manifest, recovery)
        wanted = set(map(index_name, self._sizes))
        for name in self._directory.list():
            if name.endswith(INDEX_SUFFIX) and name not in wanted:
                self._directory.remove(name)

    def _replay(self, manifest: Manifest, recovery: RecoveredLog) -> None:
        for group, runs in manifest.runs.items():
            self._runs[group] = [run for run in runs if run.segment in self._sizes]
        in_the_log = {segment.number for segment in recovery.segments}
        for record in recovery.records:
            if record.group != INDEX or record.body is None:
                continue
            group, run = decode_record(record.body)
            if run is None:
                self._runs.pop(group, None)
            elif run.segment in in_the_log:
                self._insert(group, run)

    # --- what is kept ---

    def groups(self) -> list[str]:
        return list(self._runs)

    def runs_before(self, group: str, slot: int) -> list[Run]:
        """The runs that lead up to ``slot`` without a gap."""
        found = []
        for run in reversed(self._runs.get(group, ())):
            if run.first < slot <= run.last + 1:
                found.append(run)
                slot = run.first
        return found[::-1]

    def segments(self) -> list[SegmentFile]:
        """The retired ones."""
        return [SegmentFile(segment_name(number), number, 0, set(), size) for number, size in self._sizes.items()]

    def held_bytes(self) -> Counter[int]:
        return held_bytes(self._runs)

    def live_bytes(self) -> Counter[int]:
        """By segment: the size of the entries that are kept in it."""
        live: Counter[int] = Counter()
        for runs in self._runs.values():
            for run in runs:
                live[run.segment] += run.size
        return live

    def keep(self, group: str, first: int, last: int, size: int) -> None:
        """Keep entries that are about to leave memory. That is durable with the next record of the log."""
        self._keep(group, group, first, last, size)

    def _keep(self, group: str, written_as: str, first: int, last: int, size: int) -> None:
        places = self._wal.take_places(written_as, first, last)
        parts = [list(part) for _, part in groupby(places, key=lambda place: place.segment)]
        ends = [*(part[0].first - 1 for part in parts[1:]), last]
        for part, end in zip(parts, ends, strict=True):
            share = (end - part[0].first + 1) / (last - first + 1)
            batches = [(place.first, place.offset, place.length) for place in part]
            run = Run(part[0].first, end, max(1, round(size * share)), part[0].segment, batches)
            self._record(group, run)
            self._insert(group, run)

    def _record(self, group: str, run: Run | None) -> None:
        self._wal.resume(INDEX)
        self._wal.append(INDEX, HARD_STATE, encode_record(group, run))

    def _insert(self, group: str, new: Run) -> None:
        """Add a run in place of whatever else holds its slots."""
        others = self._runs.get(group, ())
        before = [_clipped(run, run.first, new.first - 1) for run in others if run.first < new.first]
        after = [_clipped(run, new.last + 1, run.last) for run in others if run.last > new.last]
        if before and (before[-1].segment, before[-1].last + 1) == (new.segment, new.first):
            new = _joined(before.pop(), new)
        self._runs[group] = [*before, new, *after]

    def release(self, group: str, upto: float) -> None:
        """Let go of a group's entries up to a slot."""
        runs = [run for run in self._runs.pop(group, ()) if run.last > upto]
        if runs:
            self._runs[group] = [_clipped(runs[0], int(upto) + 1, runs[0].last), *runs[1:]]

    def void(self, group: str) -> None:
        """A new replica begins. After a recovery from the archive, its log need not continue that of the last one."""
        self._runs.pop(group, None)
        self._record(group, None)

    # --- reading ---

    async def read(self, group: str, first: int, enough_bytes: int) -> list[bytes]:
        """The records of some entries from ``first`` on; none if that one is not kept, or turns out to be damaged."""
        while (run := self._run_with(group, first)) is not None:
            try:
                batches = run.batches or await self._batches_of(group, run, first)
                bodies: list[bytes] = await self._offload(self._read, group, run, batches, first, enough_bytes)
                return bodies
            except Unreadable as error:
                current = self._run_with(group, first)
                if current is not None and current.segment == run.segment:  # else it has been moved or let go of
                    self._runs[group].remove(current)
                    self._on_damage(*error.args)
        return []

    def _run_with(self, group: str, slot: int) -> Run | None:
        runs = self._runs.get(group, [])
        at = bisect_right(runs, slot, key=lambda run: run.first) - 1
        return runs[at] if at >= 0 and slot <= runs[at].last else None

    async def _batches_of(self, group: str, run: Run, slot: int) -> Batches:
        if self._loaded[0] != run.segment:
            self._loaded = run.segment, await self._offload(self._read_index, run.segment)
        for indexed in self._loaded[1].get(group, ()):
            if indexed.first <= slot <= indexed.last and indexed.batches:
                return indexed.batches
        raise Unreadable(index_name(run.segment), 0, f"it lacks slot {slot} of {group}")

    def _read_index(self, segment: int) -> SegmentIndex:
        index = decode_file(self._store, self._directory.read_small(index_name(segment)), SegmentIndex)
        if index is None:
            raise Unreadable(index_name(segment), 0, "it is missing, or fails its checksum")
        return index

    def _read(self, group: str, run: Run, batches: Batches, first: int, enough_bytes: int) -> list[bytes]:
        name = segment_name(run.segment)
        try:
            file = self._directory.open(name)
        except FileNotFoundError:
            raise Unreadable(name, 0, "the file is missing") from None
        found: list[bytes] = []
        size = read = 0
        try:
            for slots, offset, length in _stretches(batches, first, run.last):
                bodies = self._bodies(group, file.read(offset, length), run.segment, offset, slots)
                found += bodies
                size, read = size + sum(map(len, bodies)), read + length
                if size >= enough_bytes or read >= READ_BYTES_MAX:
                    break
        finally:
            file.close()
        return found

    def _bodies(self, group: str, data: bytes, segment: int, offset: int, slots: range) -> list[bytes]:
        batch, names = parse(data, 0, self._store, segment, offset), (group, group + REWRITTEN)
        # Of two records for one slot, the later has replaced the earlier.
        by_slot = {record.slot: record.body for record in batch.records if record.group in names} if batch else {}
        bodies = [body for slot in slots if (body := by_slot.get(slot)) is not None]
        if len(bodies) < len(slots):
            raise Unreadable(segment_name(segment), offset, f"slot {slots[0]} of {group} cannot be read")
        return bodies

    async def damaged_indexes(self) -> list[int]:
        """Read the files beside the retired segments again, and return the segments whose index is damaged."""
        damaged = []
        async with self._moving:
            for segment in self._sizes:
                try:
                    await self._offload(self._read_index, segment)
                except Unreadable as error:
                    self._on_damage(*error.args)
                    damaged.append(segment)
            if self._sizes and not decode_file(self._store, await self._read_small(MANIFEST), Manifest):
                self._on_damage(MANIFEST, 0, "it is missing, or fails its checksum")
                await self._write_manifest()
        return damaged

    async def _read_small(self, name: str) -> bytes | None:
        data: bytes | None = await self._offload(self._directory.read_small, name)
        return data

    # --- segments ---

    async def retire(self, groups: Callable[[], Iterable[str]]) -> int:
        """Retire the segments that none of the node's ``groups`` needs for its votes, and delete those without runs.
        Returns how many were retired."""
        async with self._moving:
            segments = await self._wal.superseded(groups())
            live = self.live_bytes()
            for segment in segments:
                if segment.number in live:
                    await self._write_index(segment)
            if any(segment.number in live for segment in segments):
                self._floor = self._wal.sequence_after(segments[-1])
            # The records that void a group's runs may be about to go, so the runs must not stay in the manifest.
            if segments and self._sizes:
                await self._write_manifest()
            await self._wal.retire(segments, kept=self._sizes)
        await self.delete_dead()
        return len(segments)

    def _runs_in(self, segments: Collection[int]) -> SegmentIndex:
        found = {group: [run for run in runs if run.segment in segments] for group, runs in self._runs.items()}
        return {group: runs for group, runs in found.items() if runs}

    async def _write_index(self, segment: SegmentFile) -> None:
        await self._write_small(index_name(segment.number), self._runs_in([segment.number]))
        self._sizes[segment.number] = segment.bytes
        for runs in self._runs.values():
            runs[:] = [replace(run, batches=None) if run.segment == segment.number else run for run in runs]

    async def _write_manifest(self) -> None:
        await self._write_small(MANIFEST, Manifest(self._floor, self._sizes, self._runs_in(self._sizes)))

    async def _write_small(self, name: str, value: Manifest | SegmentIndex) -> None:
        await self._offload(self._directory.write_small, name, encode_file(self._store, value))

    async def delete_dead(self) -> None:
        """Delete the retired segments in which no run is left."""
        async with self._moving:
            live = self.live_bytes()
            for segment in [segment for segment in self._sizes if segment not in live]:
                del self._sizes[segment]
                await self._offload(self._directory.remove, segment_name(segment))
                await self._offload(self._directory.remove, index_name(segment))

    async def give_up(self, segment: int) -> list[str]:
        """Drop the runs of storage replicas in a retired segment, and delete it unless log replicas have any there.
        Returns the groups."""
        groups = [group for group in self._runs_in([segment]) if STREAM_MARK not in group]
        for group in groups:
            self._runs[group] = [run for run in self._runs[group] if run.segment != segment]
        await self.delete_dead()
        return groups

    async def rewrite(self, segment: int, rest: Callable[[int], Awaitable[None]]) -> None:
        """Copy what can be read of a retired segment's runs to the end of the log, and delete it. ``rest`` is awaited
        with the size of each piece."""
        for group in self._runs_in([segment]):
            while left := [run for run in self._runs.get(group, ()) if run.segment == segment]:
                async with self._moving:
                    size = await self._rewrite_some(group, left[0].first, segment)
                await rest(size)
        await self._wal.sync()  # the records of the new runs
        await self.delete_dead()

    async def _rewrite_some(self, group: str, first: int, segment: int) -> int:
        bodies, name = await self.read(group, first, REWRITE_BYTES), group + REWRITTEN
        if not bodies:
            return 0
        self._wal.resume(name)
        for slot, body in enumerate(bodies, first):
            self._wal.append(name, slot, body)
        await self._wal.sync()
        last, size = first + len(bodies) - 1, sum(map(len, bodies))
        old = self._run_with(group, last)
        if old is not None and old.segment == segment:  # else they were let go of meanwhile, or are void
            self._keep(group, name, max(first, old.first), last, size)
        return size


def _clipped(run: Run, first: int, last: int) -> Run:
    """The part of a run between two slots."""
    first, last = max(first, run.first), min(last, run.last)
    if (first, last) == (run.first, run.last):
        return run
    batches = run.batches
    if batches is not None:
        batches = batches[_batch_with(batches, first) : _batch_with(batches, last) + 1]
    size = run.size * (last - first + 1) // (run.last - run.first + 1)
    return Run(first, last, max(1, size), run.segment, batches)


def _joined(earlier: Run, later: Run) -> Run:
    assert earlier.batches is not None
    assert later.batches is not None
    return Run(earlier.first, later.last, earlier.size + later.size, later.segment, earlier.batches + later.batches)


def _batch_with(batches: Batches, slot: int) -> int:
    return bisect_right(batches, slot, key=lambda batch: batch[0]) - 1


def _stretches(batches: Batches, first: int, last: int) -> Iterator[tuple[range, int, int]]:
    """The slots from ``first`` to ``last`` that each batch holds, with its offset and length."""
    for at in range(_batch_with(batches, first), _batch_with(batches, last) + 1):
        begin, offset, length = batches[at]
        end = batches[at + 1][0] if at + 1 < len(batches) else last + 1
        yield range(max(begin, first), min(end, last + 1)), offset, length
