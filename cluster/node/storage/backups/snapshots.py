"""Snapshots from archived log, the deletion of log that nobody needs any more, and the copies that backups are.

A snapshot is due when the log behind the last one has a share of its size, so that writing snapshots costs a constant
factor of writing log. Before log is deleted, the snapshot that covers it is read back and becomes the chain's first
manifest: whoever reads a chain can begin with an image. A backup needs no log, since it is a copy of its own.
"""

from __future__ import annotations

from collections.abc import AsyncIterator
from functools import reduce
from itertools import takewhile

from cluster.core import archive
from cluster.core.archive import ChainOwner, Damaged, Manifest
from cluster.core.backups.cut import Cut, Family
from cluster.core.backups.retention import Backlog, in_order_of_removal
from cluster.core.backups.tasks import CopyItems, TendLog, copy_place
from cluster.core.items import image_size
from cluster.core.splits.lineage import Range, ancestry
from cluster.node.storage.backups.archived_log import ArchivedLog, Page, SnapshotWriter
from cluster.node.storage.backups.replay import Replay
from cluster.node.storage.backups.workbench import Listing, Workbench
from cluster.world import ObjectStoreFull

LOG_SHARE = 1.0
"""Of the last snapshot's size: so much log makes the next one due."""
RELIST_S = 3600.0
"""Other nodes may write or withdraw snapshots, so a listing is trusted no longer."""


async def tend_log(bench: Workbench, task: TendLog) -> int:
    """Snapshot an archived log if due, and delete expired log. Return the time since which the log has no gap."""
    place, listings, now = ChainOwner(bench.cluster, task.family.table, *task.leaf), bench.listings, bench.world.now()
    for old in list(takewhile(lambda place: now - listings[place].at > RELIST_S, listings)):
        del listings[old]
    if (known := listings.get(place)) is not None:
        backlog = known.backlog
        while not backlog.is_due(task.keep_ms) and (segment := await ArchivedLog(bench, place, []).after(backlog.tip)):
            backlog = backlog.plus(segment)
        # Without a new segment, the log may go on after a gap, which only a listing shows.
        if backlog != known.backlog and not backlog.is_due(task.keep_ms):
            listings[place] = known._replace(backlog=backlog)
            return known.whole_ms
    listings.pop(place, None)
    listings[place] = listing = await _tend_all(bench, task)
    return listing.whole_ms


async def _tend_all(bench: Workbench, task: TendLog) -> Listing:
    log = await _open(bench, task.family, task.leaf)
    end = await log.end()
    base = await log.base(end)
    segments = [segment async for segment in log.segments(base, end)]
    backlog = reduce(Backlog.plus, segments, _after(bench, base))
    if backlog.is_due(task.keep_ms):
        wall_ms = max(manifest.ended_ms for manifest in (*segments, base) if manifest is not None)
        if (made := await _snapshot(bench, task, log.place, segments[-1], wall_ms)) is not None:
            backlog = _after(bench, made)
            log = await _open(bench, task.family, task.leaf)
    whole_ms = max((image.ended_ms for image in await log.images()), default=0)
    async for snapshot, _ in log.bases(end):
        if 0 < snapshot.ended_ms <= task.keep_ms:
            await _trim(bench, log, snapshot)
            await _drop_ancestors(bench, task)
            break
    return Listing(bench.world.now(), backlog, whole_ms)


async def _open(bench: Workbench, family: Family, group: Range) -> ArchivedLog:
    return await ArchivedLog.open(bench, ChainOwner(bench.cluster, family.table, *group))


def _size(manifest: Manifest | None) -> int:
    return sum(part.bytes for part in manifest.parts) if manifest is not None else 0


def _after(bench: Workbench, base: Manifest | None) -> Backlog:
    enough = max(bench.partitions.config.limits.snapshot_log_bytes, LOG_SHARE * _size(base))
    return Backlog(archive.ORIGIN if base is None else archive.tip_after(base), enough)


async def _snapshot(
    bench: Workbench, task: TendLog, place: ChainOwner, last: Manifest, wall_ms: int
) -> Manifest | None:
    """Write a snapshot behind the segment ``last``. None if it does not fit: expired log is deleted all the same."""
    upto = {split.parent.group: split.slot for split in task.family.splits} | {place.group: last.last}
    writer = SnapshotWriter(bench, place, archive.tip_after(last))
    try:
        async for page in Replay(bench, task.family, task.leaf, Cut(upto)).rows():
            await writer.add(page)
        made = await writer.finish(wall_ms)
    except ObjectStoreFull as error:
        await writer.discard()
        bench.world.event("snapshot-failed", group=place.group, why=str(error))
        return None
    bench.world.event("snapshot-archived", group=place.group, slot=made.last, rows=made.entries, bytes=_size(made))
    return made


async def _trim(bench: Workbench, log: ArchivedLog, snapshot: Manifest) -> None:
    """Verify a snapshot, make it the start of the archived log, and delete all older objects."""
    older = [name for name in log.names if archive.first_of(name) < snapshot.first]
    if older:
        async for _ in log.pages(snapshot):
            pass  # it is about to be the only copy
        await bench.store.put(archive.manifest_name(log.place, snapshot.first), archive.encode_manifest(snapshot))
        await _remove(bench, older)
        bench.world.event("archive-trimmed", group=log.place.group, below=snapshot.first, objects=len(older))


async def _drop_ancestors(bench: Workbench, task: TendLog) -> None:
    """Delete the chains of parents of which every descendant begins with a snapshot of its own."""
    family = task.family
    for split in reversed(ancestry(family.splits, task.leaf.group)):
        parent = await _open(bench, family, split.parent)
        for leaf in family.leaves if parent.names else ():
            if split.parent.holds(leaf.start):
                images = await (await _open(bench, family, leaf)).images()
                if not any(0 < image.ended_ms <= task.keep_ms for image in images):
                    return
        await _remove(bench, parent.names)


async def _remove(bench: Workbench, names: list[str]) -> None:
    for name in in_order_of_removal(names):
        await bench.store.remove(name)


async def copy_items(bench: Workbench, task: CopyItems) -> tuple[int, int]:
    """Copy one partition's items for a backup; return their number and total size."""
    writer = SnapshotWriter(bench, copy_place(bench.cluster, task.job, task.leaf))
    size = 0
    async for page in Replay(bench, task.family, task.leaf, task.cut).items():
        size += sum(image_size(image) for _, image in page)
        await writer.add(page)
    return (await writer.finish()).entries, size


async def read_copy(bench: Workbench, job: str, leaf: Range) -> AsyncIterator[Page]:
    """Yield pages of one partition's items from the copy that a backup or import job stored in the archive."""
    log = await ArchivedLog.open(bench, copy_place(bench.cluster, job, leaf))
    copy = await log.base(0)
    if copy is None:
        raise Damaged(f"the manifest in {log.place.prefix} is damaged or gone")
    async for page in log.pages(copy):
        yield page
        bench.share += len(page) / copy.entries
