"""The steps of a backup, a restore, an export and an import [P22 §5].

1. *Barriers.* Every partition of the source gets an entry that is later than the moment and has its log archived. That
   is all that the serving replicas do. A second round follows the first, so that it lies behind the prepares of every
   transaction that committed anywhere before the moment.
2. *Cut.* A worker finds the moment's position in each log (:mod:`cluster.core.backups.cut`). The catalog records it.
3. *Items.* Each partition is replayed from its closest snapshot, side by side: into a copy for a backup, into files for
   an export, or into a group of the new table, which is FILLING until all are done.

A backup's copy, or the one that is made of an import's files, can take the place of the first two steps. Whoever acts
next begins a job again from its record, and finds done what was done.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from itertools import count, takewhile
from typing import Any

import msgspec

from cluster.api import transfers
from cluster.api.index_schemas import names_of
from cluster.core.archive import safe
from cluster.core.backups import tasks
from cluster.core.backups.cut import Cut, Family, Moment
from cluster.core.backups.records import (
    BACKUP,
    DAY_MS,
    DELETED,
    DONE,
    EXPORT,
    FAILED,
    IMPORT,
    LEFT_LOG,
    RESTORE,
    RUNNING,
    Job,
)
from cluster.core.backups.retention import in_order_of_removal, is_of_table
from cluster.core.backups.tasks import TaskFailed
from cluster.core.transactions import LEDGER
from cluster.node import calls
from cluster.node.control.backups.workers import RETRY_S, JobProgress, Workers, family_of, now_ms, side_by_side
from cluster.node.control.catalog import FILLING, TableRecord
from cluster.node.control.index_lifecycle import activated
from cluster.world import ObjectFailed, ObjectStoreFull

BARRIER_TIMEOUT_S = 3.0
TABLE_LOOK_S = 0.1
SYSTEM_RETRY_S = 10.0
WORKERS_GONE_S = 3 * tasks.FORGOTTEN_AFTER_S
"""So long workers may go on writing for a job that has failed or was deleted."""
KEPT_MS = {BACKUP: DAY_MS, RESTORE: DAY_MS, EXPORT: 90 * DAY_MS, IMPORT: 90 * DAY_MS}
"""How long the record stays of a job that failed, and of any export or import."""


class JobRun:
    """Runs one backup, restore, export or import job while this node leads the control plane."""

    def __init__(self, workers: Workers, job: Job) -> None:
        self._workers = workers
        self._state = workers.state
        self._world = workers.state.world
        self.job = job
        self.progress = JobProgress()
        self.recording = False
        """A commit is under way: the run may not be cancelled, or the catalog in memory would miss it."""

    async def run(self) -> None:
        """Take the job to its end. Raises NotActing, and Conflict if the job was deleted meanwhile."""
        steps = {RUNNING: self._work, FAILED: self._clear_results, DELETED: self._clear_away}
        while True:
            try:
                await steps[self.job.status]()
                return
            except ObjectFailed as error:
                self.progress.problem = f"the archive does not answer: {error}"
                await self._world.sleep(RETRY_S)
                self._workers.acting()

    async def _work(self) -> None:
        job = self.job
        steps = {BACKUP: self._back_up, RESTORE: self._restore, EXPORT: self._export, IMPORT: self._import}
        while not self.job.problem:
            try:
                await steps[job.kind]()
            except TaskFailed as error:
                await self._failed(error)
            except ObjectStoreFull:
                await self._failed(TaskFailed(tasks.FULL, tasks.NO_ROOM))
            else:
                self._world.event(f"{job.kind}-done", table=job.table, job=job.id)
                return
        await self._give_up()

    async def _failed(self, error: TaskFailed) -> None:
        job = self.job
        self._world.event(f"{job.kind}-failed", table=job.table, job=job.id, why=str(error))
        if job.origin is not None and not job.origin.moments:
            # The replicas are all that is left of this table: they stay until it works, or the backup is deleted.
            self.progress.problem = str(error)
            if error.code == tasks.FULL:
                await self._clear_results()
            await self._world.sleep(SYSTEM_RETRY_S)
            await self._record(cuts=())
        else:
            await self._record(problem=str(error), shown={**job.shown, "FailureCode": error.code})

    async def _record(
        self, read: Sequence[TableRecord] = (), tables: Sequence[TableRecord] = (), **changes: Any
    ) -> None:
        """Commit changes to the job's record, and with them ``tables`` in the place of the tables in ``read``."""
        catalog = self._workers.acting()
        self.recording = True
        try:
            await self._state.commit(self.job, *read, jobs=(replace(self.job, **changes),), tables=tables)
        finally:
            self.recording = False
        self.job = catalog.jobs[self.job.id]

    def _ended(self, **shown: Any) -> dict[str, Any]:
        """Return the field updates for a finished job, whose record is kept for a while to show its outcome."""
        now = now_ms(self._state)
        return {"shown": {**self.job.shown, **shown, "EndTime": now / 1000}, "expires_ms": now + KEPT_MS[self.job.kind]}

    def _table(self, name: str, table_id: str) -> TableRecord:
        table = self._workers.acting().tables.get(name)
        if table is None or table.id != table_id:
            raise TaskFailed("TableNotFound", "the table was deleted meanwhile")
        return table

    # --- the cut ---

    async def _cut(self) -> Family:
        job, origin = self.job, self.job.origin
        assert origin is not None
        if job.cuts and job.family is not None:
            return job.family
        self.progress.begin("archiving the log")
        family, barriers = await self._barriers(origin.moments[-1].wall_ms if origin.moments else 0)
        moments = origin.moments or (Moment(now_ms(self._state), barriers),)
        transactions = len(family.leaves) > 1 and LEDGER in self._workers.acting().tables
        if transactions:
            family, barriers = await self._barriers(0)
        cuts = []
        for moment in moments:
            task = tasks.FindCut(family, moment, barriers, transactions)
            found = await self._workers.run(task, family.leaves[0].group, self.progress, urgent=job.kind == RESTORE)
            cuts.append(msgspec.convert(found, Cut))
        await self._record(family=family, cuts=tuple(cuts))
        return family

    async def _barriers(self, after_ms: int) -> tuple[Family, dict[str, int]]:
        """Write a barrier to each source partition's log. If one splits meanwhile, use its children's instead."""
        origin, ask = self.job.origin, self._workers.ask_leader
        assert origin is not None
        found: dict[str, int] = {}
        while True:
            family = family_of(self._workers.acting(), self._table(origin.table, origin.id))
            groups = [leaf.group for leaf in family.leaves if leaf.group not in found]
            if not groups:
                self.progress.problem = ""
                return family, {leaf.group: found[leaf.group] for leaf in family.leaves}
            slots = await side_by_side(ask(g, calls.BACKUP_BARRIER, (g, after_ms), BARRIER_TIMEOUT_S) for g in groups)
            found |= {group: slot for group, slot in zip(groups, slots, strict=True) if slot is not None}
            if None in slots:
                self.progress.problem = f"partition {groups[slots.index(None)]} has no leader"
                await self._world.sleep(RETRY_S)

    # --- the four kinds ---

    async def _back_up(self) -> None:
        family = await self._cut()
        job = self.job
        self.progress.begin("copying items")
        copies = [tasks.CopyItems(job.id, family, leaf, job.cuts[0]) for leaf in family.leaves]
        counts = await side_by_side(self._workers.run(task, task.leaf.group, self.progress) for task in copies)
        items, size = map(sum, zip(*counts, strict=True))
        shown = {**job.shown, "ItemCount": items, "BackupSizeBytes": size}
        await self._record(status=DONE, shown=shown, family=family._replace(splits=()), cuts=())

    async def _restore(self) -> None:
        if not self.job.copy:
            await self._cut()
        await self._fill()
        await self._activate(status=DELETED)

    async def _export(self) -> None:
        family = await self._cut()
        job = self.job
        assert job.origin is not None
        self.progress.begin("writing files")
        key = tuple(names_of(job.origin.description["KeySchema"]))
        exports = [
            tasks.ExportItems(family, leaf, job.cuts, key, job.shown, job.origin.envelope) for leaf in family.leaves
        ]
        results = await side_by_side(self._workers.run(task, task.leaf.group, self.progress) for task in exports)
        files = [file for some, _ in results for file in some]
        ended = self._ended(
            ItemCount=sum(file["itemCount"] for file in files),
            BilledSizeBytes=sum(size for _, size in results),
            ExportManifest=f"{transfers.export_folder(job.shown)}/manifest-summary.json",
        )
        bucket = tasks.bucket_prefix(self._state.config.cluster, job.shown["TableArn"], job.shown["S3Bucket"])
        assert self._world.objects is not None
        for name, data in transfers.manifests(ended["shown"], files).items():
            await self._world.objects.put(f"{bucket}/{name}", data)
        await self._record(status=DONE, origin=None, family=None, cuts=(), **ended)

    async def _import(self) -> None:
        job = self.job
        if not job.copy:
            table = await self._new_table()
            family = family_of(self._workers.acting(), table)
            self.progress.begin("reading files")
            task = tasks.ParseFiles(job.id, family, table.description, job.shown)
            counts = await self._workers.run(task, family.leaves[0].group, self.progress, urgent=True)
            await self._record(family=family, copy=job.id, shown={**job.shown, **counts})
        await self._fill()
        await self._remove_copy()  # a group that is full never reads it again
        await self._activate(status=DONE, family=None, **self._ended())

    # --- the new table ---

    async def _new_table(self) -> TableRecord:
        self.progress.begin("creating partitions")
        while (table := self._table(self.job.table, self.job.table_id)).status != FILLING:
            await self._world.sleep(TABLE_LOOK_S)
        return table

    async def _fill(self) -> None:
        job, table = self.job, await self._new_table()
        assert job.family is not None
        self.progress.begin("writing items")
        cut = job.cuts[0] if job.cuts else None
        fills = [tasks.FillGroup(group, job.family, cut, job.copy, job.kind == IMPORT) for group in table.groups]
        await side_by_side(self._workers.run(task, task.group, self.progress, urgent=True) for task in fills)

    async def _activate(self, **changes: Any) -> None:
        """Make the new table ACTIVE, in one commit with these changes to the job's record."""
        filled = self._table(self.job.table, self.job.table_id)
        table = activated(filled)
        shown = {member: value for member, value in table.description.items() if member != "RestoreSummary"}  # as AWS
        await self._record([filled], [msgspec.structs.replace(table, description=shown)], **changes)
        await self._state.push_map()

    # --- the end ---

    async def _give_up(self) -> None:
        """Mark a job as failed. Delete any table it was filling, with its indexes: partial tables never serve."""
        job, tables = self.job, self._workers.acting().tables
        made = job.makes_table and job.table in tables and tables[job.table].id == job.table_id
        if made:
            await self._new_table()  # until then it is the loop's
        await self._remove_copy()
        own = [table for name, table in tables.items() if made and name.partition("/")[0] == job.table]
        doomed = [msgspec.structs.replace(table, status="DELETING") for table in own]
        cuts = () if job.makes_table else job.cuts  # they stay as a sign that workers may still be writing
        family = job.family if job.kind == EXPORT else None
        ended = self._ended(FailureMessage=job.problem)
        await self._record(own, doomed, status=FAILED, family=family, cuts=cuts, **ended)

    async def _clear_results(self) -> None:
        """Remove what a failed backup or export has written, once the workers of its other partitions have ended."""
        await self._world.sleep(WORKERS_GONE_S)
        await (self._remove_files() if self.job.kind == EXPORT else self._remove_copy())
        await self._record(family=None, cuts=())

    async def _clear_away(self) -> None:
        if self.job.kind == BACKUP and self.job.cuts:  # it was deleted while workers copied
            await self._world.sleep(WORKERS_GONE_S)
        await (self._remove_log() if self.job.kind == LEFT_LOG else self._remove_copy())
        await self._state.commit(self.job, drop_jobs=(self.job.id,))

    async def _remove_log(self) -> None:
        job, store = self.job, self._world.objects
        assert store is not None
        there = await store.list(f"{safe(self._state.config.cluster)}/{safe(job.table)}")
        names = [name for name in there if is_of_table(name, job.table_id)]
        for name in in_order_of_removal(names):
            await store.remove(name)
        self._world.event("archive-cleared", table=job.table, objects=len(names))

    async def _remove_files(self) -> None:
        """Remove the files of an export. The folder of its data files may hold those of other exports."""
        job, store = self.job, self._world.objects
        assert store is not None
        assert job.family is not None
        bucket = tasks.bucket_prefix(self._state.config.cluster, job.shown["TableArn"], job.shown["S3Bucket"])
        there = set(await store.list(f"{bucket}/{transfers.data_folder(job.shown)}"))
        for leaf in job.family.leaves:
            names = (f"{bucket}/{transfers.data_key(job.shown, leaf.group, number)}" for number in count())
            for name in reversed(list(takewhile(there.__contains__, names))):  # a successor finds no gap
                await store.remove(name)
        for name in await store.list(f"{bucket}/{transfers.export_folder(job.shown)}"):
            await store.remove(name)

    async def _remove_copy(self) -> None:
        store = self._world.objects
        if store is not None and self.job.kind in (BACKUP, IMPORT):
            for name in await store.list(tasks.copy_prefix(self._state.config.cluster, self.job.id)):
                self._workers.acting()  # a successor may be writing the copy again
                await store.remove(name)
