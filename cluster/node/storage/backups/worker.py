"""Runs the control plane's tasks (:mod:`cluster.core.backups.tasks`), and answers its requests to leaders.

``backup-task`` begins a task unless it is under way, and answers when it ends or a moment has passed. A task that
nobody asks about any more is given up. The code of a task is loaded when the first one of its kind comes.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from importlib import import_module
from typing import Any

import msgspec

from cluster.core.archive import ChainOwner, Damaged
from cluster.core.backups import tasks
from cluster.core.backups.tasks import AWAY, DAMAGED, FORGOTTEN_AFTER_S, FULL, NO_ROOM, TaskFailed, TaskState
from cluster.node import calls
from cluster.node.replicas.pacing import Pacer
from cluster.node.replicas.partitions import Partitions
from cluster.node.replicas.term import NotServing
from cluster.node.rpc import RpcError
from cluster.node.storage.backups.archived_log import ArchivedLog
from cluster.node.storage.backups.workbench import Listing, Workbench
from cluster.node.storage.keyring import Keyring
from cluster.world import ObjectFailed, ObjectStore, ObjectStoreFull

ANSWER_AFTER_S = 0.5
CLOCK_WAIT_S = 1.5
"""How long a barrier waits for the group's time to pass the moment. One that is further behind counts whole."""
COMMIT_WAIT_S = 1.0
TASKS_AT_ONCE = 2

KINDS = {
    "FindCut": ("cluster.node.storage.backups.survey", "find_cut"),
    "CopyItems": ("cluster.node.storage.backups.snapshots", "copy_items"),
    "TendLog": ("cluster.node.storage.backups.snapshots", "tend_log"),
    "FillGroup": ("cluster.node.storage.backups.filling", "fill_group"),
    "ExportItems": ("cluster.node.storage.backups.exporting", "export_items"),
    "ParseFiles": ("cluster.node.storage.backups.importing", "parse_files"),
}


class _Running:
    def __init__(self, bench: Workbench, task: tasks.Task) -> None:
        self.task = task
        self.bench = bench
        self.asked_at = bench.world.now()
        self.ended: TaskState | None = None
        self.news = asyncio.Event()


class BackupWorker:
    """Runs backup, restore, export and import tasks on a storage node for the control plane."""

    def __init__(self, partitions: Partitions, keyring: Keyring) -> None:
        self._partitions = partitions
        self._keyring = keyring
        self._world = partitions.world
        self._pacer = Pacer(partitions.world, partitions.load, partitions.config.limits)
        self._scratch = tasks.scratch_prefix(partitions.config.cluster, partitions.config.name)
        self._littered = True
        """Whether there may be scratch objects that no task needs, such as those of this node's last life."""
        self._running: dict[int, _Running] = {}
        self._listings: dict[ChainOwner, Listing] = {}
        self._room = {urgent: asyncio.Semaphore(TASKS_AT_ONCE) for urgent in (False, True)}
        """Bounds the memory that tasks take. A restore never waits for a snapshot."""
        partitions.rpc.register_async(calls.BACKUP_TASK, self._on_task, tuple[int, bool, str, msgspec.Raw])
        partitions.rpc.register_async(calls.BACKUP_POSITION, self._on_position, str)
        partitions.rpc.register_async(calls.BACKUP_BARRIER, self._on_barrier, tuple[str, int])
        partitions.rpc.register_async(calls.SNAPSHOT_WITHDRAW, self._on_withdraw, tuple[ChainOwner, int])
        partitions.rpc.register_async(calls.BUCKET_OBJECT, self._on_object, tuple[str, str, str, str, bytes])
        partitions.rpc.register_async(calls.BUCKET_KEYS, self._on_keys, tuple[str, str])

    # --- as a leader ---

    async def _on_position(self, sender: str, group: str) -> int:
        """Return a log position that covers every write that the group has acknowledged so far."""
        return self._partitions.terms.serving(group).applied

    async def _on_barrier(self, sender: str, params: tuple[str, int]) -> int:
        """Commit a log entry after a given time that closes the archive segment, and return its position."""
        group, wall_ms = params
        early_ms = wall_ms + 2 - self._partitions.terms.serving(group).now_ms()
        if early_ms > 0:
            await self._world.sleep(min(early_ms / 1000, CLOCK_WAIT_S))
        term = self._partitions.terms.serving(group)
        slot = term.try_end_segment()
        if not await term.committed(slot, COMMIT_WAIT_S):
            raise NotServing
        self._partitions.archive_soon()
        return slot

    # --- for the commands that scrub, export and import ---

    @contextmanager
    def _archive(self) -> Iterator[ObjectStore]:
        if self._world.objects is None:
            raise RpcError("no-archive", "this cluster has no archive")
        try:
            yield self._world.objects
        except ObjectFailed as error:
            raise RpcError("archive-away", str(error)) from error

    async def _on_withdraw(self, sender: str, params: tuple[ChainOwner, int]) -> None:
        """Handle a request to invalidate a damaged snapshot in the archive, unless it is the only copy."""
        place, position = params
        with self._archive():
            log = await ArchivedLog.open(Workbench(self._partitions, self._keyring), place)
            if not await log.withdraw(position):
                raise RpcError("only-copy", "the log that the snapshot stands for was deleted")

    async def _on_object(self, sender: str, params: tuple[str, str, str, str, bytes]) -> bytes | None:
        """Get, put or remove an object of a bucket. Only nodes reach the archive on every runtime."""
        verb, table_arn, bucket, key, data = params
        name = f"{tasks.bucket_prefix(self._partitions.config.cluster, table_arn, bucket)}/{key}"
        with self._archive() as store:
            if verb == "get":
                return await store.get(name)
            await (store.put(name, data) if verb == "put" else store.remove(name))
        return None

    async def _on_keys(self, sender: str, params: tuple[str, str]) -> list[str]:
        prefix = tasks.bucket_prefix(self._partitions.config.cluster, *params)
        with self._archive() as store:
            return [name.removeprefix(f"{prefix}/") for name in await store.list(prefix)]

    # --- as a worker ---

    async def _on_task(self, sender: str, params: tuple[int, bool, str, msgspec.Raw]) -> TaskState:
        number, urgent, kind, body = params
        if not sender.startswith("autoadmin-") or kind not in KINDS or self._world.objects is None:
            raise RpcError("forbidden", "only the control plane of a cluster with an archive gives tasks")
        running = self._running.get(number)
        if running is None:
            task = msgspec.msgpack.decode(body, type=getattr(tasks, kind))
            running = self._running[number] = self._under_way(task) or self._begin(number, task, urgent)
        running.asked_at = self._world.now()
        if running.ended is None:
            running.news.clear()
            self._world.call_at(running.asked_at + ANSWER_AFTER_S, running.news.set)
            await running.news.wait()
        return running.ended or TaskState(share=running.bench.share)

    def _under_way(self, task: tasks.Task) -> _Running | None:
        """Find an equal running task: after a timeout or a control-plane change, tasks are resent under new numbers. If
        one ran twice, the slower run could still be filling a group when the table already serves."""
        return next((one for one in self._running.values() if one.ended is None and one.task == task), None)

    def workbench(self, scratch: str, *, urgent: bool = False) -> Workbench:
        return Workbench(self._partitions, self._keyring, None if urgent else self._pacer, scratch)

    def _begin(self, number: int, task: tasks.Task, urgent: bool) -> _Running:
        bench = self.workbench(f"{self._scratch}/{number}-", urgent=urgent)
        bench.listings = self._listings
        running = _Running(bench, task)
        self._watch(running, self._world.spawn(self._run(running, urgent), "backup-task"))
        return running

    def _watch(self, running: _Running, work: asyncio.Task[None]) -> None:
        if self._world.now() - running.asked_at < FORGOTTEN_AFTER_S:
            self._world.call_at(self._world.now() + FORGOTTEN_AFTER_S, lambda: self._watch(running, work))
            return
        work.cancel()
        self._running = {number: one for number, one in self._running.items() if one is not running}
        if running.bench.scratch_count or self._littered:
            self._littered = False
            self._world.spawn(self._clear_scratch(running.bench.store), "backup-scratch")

    async def _clear_scratch(self, store: ObjectStore) -> None:
        try:
            for name in await store.list(self._scratch):
                if not any(name.startswith(running.bench.scratch) for running in self._running.values()):
                    await store.remove(name)
        except ObjectFailed:
            self._littered = True

    async def _run(self, running: _Running, urgent: bool) -> None:
        try:
            async with self._room[urgent]:
                running.ended = TaskState(True, await self.carry_out(running.bench, running.task), 1.0)
        except ObjectStoreFull:
            running.ended = TaskState(code=FULL, problem=NO_ROOM)
        except ObjectFailed as error:
            running.ended = TaskState(code=AWAY, problem=f"the archive does not answer: {error}")
        except Damaged as error:
            running.ended = TaskState(code=DAMAGED, problem=str(error))
        except TaskFailed as error:
            running.ended = TaskState(code=error.code, problem=str(error))
        running.news.set()

    async def carry_out(self, bench: Workbench, task: tasks.Task) -> Any:
        """Import and run the handler for a backup task, and return its result."""
        module, name = KINDS[type(task).__name__]
        work: Callable[[Workbench, Any], Awaitable[Any]] = getattr(import_module(module), name)
        return await work(bench, task)
