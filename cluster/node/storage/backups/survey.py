"""Finds a point in time's consistent cut (:mod:`cluster.core.backups.cut`) in a table's archived logs."""

from __future__ import annotations

from cluster.core.archive import SEGMENT_BYTES, ChainOwner, Damaged, Manifest
from cluster.core.backups.cut import Cut, Trail, close, hidden_commits, in_progress
from cluster.core.backups.tasks import AWAY, FindCut, TaskFailed
from cluster.core.partition import entry_kinds
from cluster.core.side import END
from cluster.core.splits.lineage import Range
from cluster.node.storage.backups.archived_log import ArchivedLog
from cluster.node.storage.backups.workbench import Workbench

SKEW_MS = 60_000
"""Logs are read so far to both sides of the moment. Transactions are whole while groups' times differ by less."""
STAMP_SKEW_MS = 900_000
"""A router whose clock is further off refuses every signature, and so begins no transaction."""
ARCHIVED_WAIT_S = 5.0
ARCHIVED_LOOK_S = 0.1


async def find_cut(bench: Workbench, task: FindCut) -> Cut:
    """Find the log positions that give a transactionally consistent state of a table at a point in time."""
    survey = Survey(bench, task, task.moment.wall_ms - SKEW_MS)
    trails = await survey.trails()
    cut = close(task.family, trails)
    undecided = [stamp for id_, stamp in in_progress(trails, cut.upto) if (id_, stamp) not in cut.carried]
    if undecided and survey.skipped_ms > (since_ms := min(undecided) // 1000 - STAMP_SKEW_MS):
        # A group that was away holds its items for long. The other groups' commits may be older than their snapshots.
        trails = await Survey(bench, task, since_ms).trails()
        cut = close(task.family, trails)
    if groups := hidden_commits(trails, cut, SKEW_MS):
        raise Damaged(f"a gap in the log of partition {groups[0]} may hold part of a transaction: choose a later time")
    return cut


class Survey:
    """One pass over a table's archived logs, from ``since_ms`` or earlier, to find a consistent cut."""

    def __init__(self, bench: Workbench, task: FindCut, since_ms: int) -> None:
        self._bench = bench
        self._task = task
        self._since_ms = since_ms
        self._pinned = task.moment.pinned(task.family)
        self._ends = task.barriers | {split.parent.group: split.slot for split in task.family.splits}
        self._trails: dict[str, Trail] = {}
        self._whole: dict[str, bool] = {}
        """By group: whether it was read to its end."""
        self.skipped_ms = 0
        """The time of the newest snapshot that stood for log."""

    async def trails(self) -> list[Trail]:
        for leaf in self._task.family.leaves:
            await self._trail(leaf)
        return list(self._trails.values())

    def _counts(self, group: str, slot: int, wall_ms: int) -> bool:
        """Whether a log entry is at or before the requested point in time."""
        return slot <= self._pinned[group] if group in self._pinned else wall_ms <= self._task.moment.wall_ms

    async def _trail(self, group: Range) -> Trail:
        if group.group in self._trails:
            return self._trails[group.group]
        trail = self._trails[group.group] = Trail(group.group)
        log = await self._archived(group)
        base, birth = await self._base(trail, log), self._task.family.birth(group.group)
        if base is not None:
            await self._begin_with(trail, log, base)
        elif birth is not None:
            parent = await self._trail(birth.parent)
            if not self._whole.get(parent.group):
                return trail
            trail.inherit(parent, group)
        self._whole[group.group] = await self._follow(trail, log, base)
        return trail

    async def _archived(self, group: Range) -> ArchivedLog:
        bench = self._bench
        deadline = bench.world.now() + ARCHIVED_WAIT_S
        while True:
            log = await ArchivedLog.open(bench, ChainOwner(bench.cluster, self._task.family.table, *group))
            if await log.end() >= self._ends[group.group]:
                return log
            if group.group not in self._task.barriers and not log.firsts:
                raise Damaged(f"the log of partition {group.group} is not in the archive")
            if bench.world.now() > deadline:
                await self._check_room()
                raise TaskFailed(AWAY, f"the log of partition {group.group} is not archived yet")
            await bench.world.sleep(ARCHIVED_LOOK_S)

    async def _check_room(self) -> None:
        """Raise :class:`~cluster.world.ObjectStoreFull` unless the archive takes an object as large as any segment.
        Only the nodes that upload the log would otherwise know that waiting for it is in vain."""
        store, name = self._bench.store, self._bench.scratch_name()
        await store.put(name, bytes(2 * SEGMENT_BYTES))
        await store.remove(name)

    async def _base(self, trail: Trail, log: ArchivedLog) -> Manifest | None:
        group = log.place.group
        async for base, has_log in log.bases(self._ends[group]):
            early = base.ended_ms <= self._since_ms or not has_log or not self._task.transactions
            if early and self._counts(group, base.last, base.ended_ms):
                trail.lost_ms = 0 if has_log else base.ended_ms
                return base
        return None

    async def _begin_with(self, trail: Trail, log: ArchivedLog, base: Manifest) -> None:
        trail.upto = base.last
        self.skipped_ms = max(self.skipped_ms, base.ended_ms)
        if self._task.transactions:
            async for page in log.pages(base):
                trail.entry(base.last, page)
                if page[-1][0] >= END:
                    break

    async def _follow(self, trail: Trail, log: ArchivedLog, base: Manifest | None) -> bool:
        """Read a log to the requested time, and further as transactions need; return whether its end was reached."""
        task, group = self._task, trail.group
        passed = False  # by the first later entry: where times go back, that is their running maximum
        try:
            async for segment in log.segments(base, self._ends[group]):
                if passed and (not task.transactions or segment.begun_ms > task.moment.wall_ms + SKEW_MS):
                    return False
                if task.transactions or not self._counts(group, segment.last, segment.ended_ms):
                    for slot, body in await log.entries(segment):
                        passed = passed or not self._counts(group, slot, body.wall_ms)
                        trail.upto = trail.upto if passed else slot
                        if body.kind == entry_kinds.TRANSACTIONS:
                            trail.entry(slot, body.writes, body.wall_ms)
                elif segment.ended_ms:
                    trail.upto = segment.last
        except Damaged:
            if task.transactions or not passed:
                raise
            return False
        return True
