"""Has storage nodes carry out tasks (:mod:`cluster.core.backups.tasks`), through whatever fails meanwhile."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Coroutine, Iterable
from dataclasses import dataclass, field
from math import fsum
from typing import Any, TypeVar

import msgspec

from cluster.core.backups.cut import Family
from cluster.core.backups.tasks import AWAY, DAMAGED, FillGroup, Task, TaskFailed, TaskState
from cluster.core.splits.lineage import Range
from cluster.node import calls
from cluster.node.control.catalog import Catalog, TableRecord
from cluster.node.control.state import ControlState, NotActing
from cluster.node.rpc import Method, P, RpcError

T = TypeVar("T")

TASK_TIMEOUT_S = 2.0
RETRY_S = 0.5
DAMAGED_TRIES = 3
"""A damaged snapshot is withdrawn by whoever finds it, and a damaged segment may be mended."""

_state = msgspec.msgpack.Decoder(TaskState)


def now_ms(state: ControlState) -> int:
    """Return the wall-clock time of the control plane's group, in milliseconds. Raises :class:`NotActing`."""
    return int(state.wall() * 1000)


def family_of(catalog: Catalog, table: TableRecord) -> Family:
    groups = sorted((catalog.groups[name] for name in table.groups), key=lambda group: group.start)
    return Family(table.name, tuple(Range(g.group, g.start, g.end) for g in groups), tuple(catalog.lineage(table)))


async def side_by_side(steps: Iterable[Coroutine[Any, Any, T]]) -> list[T]:
    """Run coroutines concurrently and return their results. If one fails, cancel the others."""
    running = [asyncio.ensure_future(step) for step in steps]
    try:
        return await asyncio.gather(*running)
    except Exception:
        for step in running:
            step.cancel()
        raise


@dataclass(slots=True)
class JobProgress:
    """The progress of a backup, restore, export or import job, as shown to clients."""

    step: str = "starting"
    shares: dict[str, float] = field(default_factory=dict)
    """By group."""
    problem: str = ""

    def begin(self, step: str) -> None:
        self.step, self.shares, self.problem = step, {}, ""

    def shown(self) -> dict[str, Any]:
        shares = [min(share, 1.0) for share in self.shares.values()]
        return {"Step": self.step, "Percent": int(100 * fsum(shares) / max(1, len(shares))), "Problem": self.problem}


class Workers:
    """Runs backup tasks on storage nodes during one leadership term; afterwards raises :class:`NotActing`."""

    def __init__(self, state: ControlState) -> None:
        self.state = state
        self.catalog = state.acting()
        self._busy: Counter[str] = Counter()

    def acting(self) -> Catalog:
        if self.state.acting() is not self.catalog:
            raise NotActing("another node may have acted in between")
        return self.catalog

    async def ask_leader(self, group: str, method: Method[P, int], params: P, timeout_s: float) -> int | None:
        """Ask a replication group's leader for a log position; None if no leader gives one now."""
        node = self.state.fleet.leader_of(group)
        for _ in range(2):  # reports are up to seconds old, and the one they name may know its successor
            if not node:
                break
            try:
                return int(await self.state.rpc.call(node, method, params, timeout_s))
            except RpcError as error:
                node = error.detail if error.code == "not-leader" else ""
        return None

    async def run(self, task: Task, group: str, progress: JobProgress, *, urgent: bool = False) -> Any:
        """Run a group's backup task on a storage node, with retries; return its result. Raises :class:`TaskFailed`."""
        failures: Counter[str] = Counter()
        damaged = 0
        while True:
            progress.shares.setdefault(group, 0.0)
            node = self._choose(task, group, failures)
            ended = TaskState(code=AWAY, problem=f"no node can work on partition {group}")
            if node:
                self._busy[node] += 1
                try:
                    ended = await self._attend(node, task, group, progress, urgent)
                finally:
                    self._busy[node] -= 1
            if ended.done:
                return ended.result
            damaged += ended.code == DAMAGED
            if ended.code not in (AWAY, DAMAGED) or damaged == DAMAGED_TRIES:
                raise TaskFailed(ended.code, ended.problem)
            failures[node] += 1
            progress.problem = ended.problem
            await self.state.world.sleep(RETRY_S)

    def _choose(self, task: Task, group: str, failures: Counter[str]) -> str:
        """Pick a backup task's node: the leader to fill a new group, otherwise preferably an idle non-leader."""
        self.acting()
        fleet = self.state.fleet
        leader = fleet.leader_of(group)
        if isinstance(task, FillGroup):
            return leader
        nodes = [one.node for one in self.state.candidates() or self.state.candidates(drained=True)]
        return min(
            [node for node in nodes if node != leader] or nodes,
            key=lambda node: (failures[node], self._busy[node], fleet.replica(node, group) is not None),
            default="",
        )

    async def _attend(self, node: str, task: Task, group: str, progress: JobProgress, urgent: bool) -> TaskState:
        params = (self.state.world.rng.getrandbits(62), urgent, type(task).__name__, task)
        while True:
            self.acting()
            try:
                said: TaskState = await self.state.rpc.start(node, calls.BACKUP_TASK, params, TASK_TIMEOUT_S, _state)
            except RpcError as error:
                return TaskState(code=AWAY, problem=f"{node} does not answer ({error.code})")
            if said.share > progress.shares.get(group, 0.0):
                progress.shares[group], progress.problem = said.share, ""
            if said.done or said.code:
                return said
