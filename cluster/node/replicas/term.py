"""A leader's term: the interface for work that lasts only while a replica leads under one ballot.

Features keep their state in a :class:`TermLocal` and start tasks with :meth:`Term.spawn`, so both end with the term.
Progress that the next leader needs is a row of the group.

A leader may be unable to serve for a moment, during a lapsed lease or a failed leadership transfer. The methods named
``try_*`` then raise :class:`NotServing`. The others retry, and raise :class:`TermOver` when the term has ended.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Mapping, Sequence
from contextlib import suppress
from copy import copy
from functools import partial
from typing import Any, Generic, Protocol, TypeVar

from cluster.core.archive import SEGMENT_BYTES
from cluster.core.capacity.room import Refusing
from cluster.core.partition.machine import NOT_LEADER, OVERLOADED, Done
from cluster.core.partition.memtable import Write
from cluster.core.paxos.errors import Busy, NotLeader
from cluster.core.ranges import Row
from cluster.core.shape import Shape
from cluster.node.config import NodeConfig
from cluster.node.replicas.replica import Replica
from cluster.node.replicas.trees import Trees
from cluster.node.rpc import Rpc, RpcError
from cluster.world import World

RETRY_S = 0.1
ROOM_LOOK_S = 0.02
UNARCHIVED_BYTES_MAX = 5 * SEGMENT_BYTES
"""Less than the tail of a log, so that no replica need spool what a bulk writer is ahead."""

T = TypeVar("T")
Found = dict[bytes, bytes | None]
Page = tuple[list[Row], bytes | None]
"""Rows, and the key to continue from, or None at the end."""


class NotServing(RpcError):
    """The leader cannot serve at the moment. What it had proposed may still be committed."""

    def __init__(self, leader: str = "") -> None:
        super().__init__(NOT_LEADER, leader)


class TermOver(NotServing):
    """The term has ended."""


class ArchiveProgress(Protocol):
    """What a node knows of its archiver (:class:`~cluster.node.replicas.host.ReplicaHost`)."""

    archived: Callable[[str], int | None]
    archive_soon: Callable[[], None]
    archive_errors: Callable[[], dict[str, str]]


class Term:
    """Access to a group's rows and state machine during one term."""

    def __init__(self, node: Terms, replica: Replica) -> None:
        self.world, self.config, self.rpc = node.world, node.config, node.rpc
        self._replica = replica
        self.spec = replica.spec
        self.machine = replica.proposer
        self.wall, self.now_ms = replica.time.wall, replica.time.now_ms
        self.locals: dict[object, Any] = {}
        self.on_end: list[Callable[[], object]] = []
        self._trees, self._archive = node.trees, node.archive
        self._ballot = replica.group.ballot
        self._condition: Callable[[], bool] = lambda: True

    @property
    def lasts(self) -> bool:
        replica, group = self._replica, self._replica.group
        leads = replica.leading and group.ready_to_serve and group.ballot == self._ballot
        return leads and replica.split is None and self._condition()

    @property
    def serving(self) -> bool:
        return self.lasts and self._replica.serving

    @property
    def shape(self) -> Shape | None:
        return self._replica.shape

    @property
    def applied(self) -> int:
        return self._replica.applied

    def keeps_up(self) -> bool:
        """Whether the B-tree keeps up with the log, and the disks have room. If not, more rows would fill either."""
        return self._replica.rows.keeps_up and self._refusing < Refusing.ALL_BUT_DELETES

    @property
    def _refusing(self) -> Refusing:
        """Rows that follow from acknowledged writes, as in an index or another region, do not count as growth."""
        shortage = self.machine.shortage
        return Refusing.NOTHING if shortage is None else shortage.refusing

    async def until_may_grow(self) -> None:
        """Wait until the members' disks have room for new data."""
        await self.until(lambda: not self._refusing, ROOM_LOOK_S)

    async def until_room(self) -> None:
        """Wait until a bulk writer may go on: it must outrun neither the B-tree nor a working archive. One that is
        out of order, say full, must not keep a recovery from finishing: the log is then held like any other."""
        await self.until(self._has_room, ROOM_LOOK_S)

    def _has_room(self) -> bool:
        archived = self._archive.archived(self.spec.group)
        unarchived = 0 if archived is None else self._replica.log.retention.bytes_after(archived)
        if unarchived > SEGMENT_BYTES:
            self._archive.archive_soon()
        if unarchived >= UNARCHIVED_BYTES_MAX and self.spec.group not in self._archive.archive_errors():
            return False
        return self.keeps_up()

    def as_long_as(self, condition: Callable[[], bool]) -> Term:
        """A view of this term that also ends when ``condition`` becomes false."""
        part = copy(self)
        part._condition = lambda: self._condition() and condition()
        return part

    def check(self) -> None:
        """Raise unless the leader serves now."""
        if not self.serving:
            raise (NotServing if self.lasts else TermOver)(self._replica.group.leader_node)

    # --- tasks ---

    def spawn(self, work: Coroutine[Any, Any, None], name: str) -> None:
        """Start a task that may end with :class:`TermOver`."""

        async def run() -> None:
            with suppress(TermOver):
                await work

        self.world.spawn(run(), name).add_done_callback(lambda _: work.close())

    async def sleep(self, seconds: float) -> None:
        await self.world.sleep(seconds)
        if not self.lasts:
            raise TermOver

    async def until(self, condition: Callable[[], object], every_s: float = RETRY_S) -> None:
        while not condition():
            await self.sleep(every_s)

    async def _retry(self, attempt: Callable[[], Awaitable[T]]) -> T:
        while self.lasts:
            with suppress(NotServing):
                return await attempt()
            await self.sleep(RETRY_S)
        raise TermOver

    # --- writing ---

    async def try_run(self, step: Callable[[Done], None]) -> Any:
        """Call ``step`` at once, and return the result that it passes to its callback."""
        self.check()
        answer: asyncio.Future[tuple[str, Any]] = asyncio.get_running_loop().create_future()
        step(lambda code, result: None if answer.done() else answer.set_result((code, result)))
        if self.machine.batch_due:
            self._replica.host.touch(self._replica)
        code, result = await answer
        if code:
            raise NotServing
        return result

    async def run(self, step: Callable[[Done], None]) -> Any:
        """Repeat an idempotent step of the state machine until it succeeds."""
        return await self._retry(lambda: self.try_run(step))

    async def try_decide(self, keys: Sequence[bytes], act: Callable[[Found], T]) -> T:
        """Run ``act`` as an atomic read-modify-write over uncommitted state. Return its result once all writes to
        ``keys`` up to its own are committed."""
        result: T = await self.try_run(partial(self._decide, keys, act))
        return result

    def _decide(self, keys: Sequence[bytes], act: Callable[[Found], object], done: Done) -> None:
        # Not a closure that names itself: that cycle would keep the rows of ``act`` until the next collection.
        machine, again = self.machine, partial(self._decide, keys, act, done)
        if not self.lasts:  # reading the rows took time
            done(NOT_LEADER, None)
        elif self._refusing >= Refusing.ALL_BUT_DELETES:
            done(OVERLOADED, None)
        elif machine.admits(done, new_writes=True) and (found := machine.gather(keys, again)) is not None:
            machine.after_proposals(keys, act(dict(zip(keys, found, strict=True))), done)

    async def decide(self, keys: Sequence[bytes], act: Callable[[Found], T]) -> T:
        return await self._retry(lambda: self.try_decide(keys, act))

    async def try_write(self, rows: list[Write]) -> None:
        """Commit rows as they are, after all that has been proposed so far."""
        if rows:
            await self.try_run(lambda done: self.machine.write(rows, lambda code: done(code, None)))

    async def write(self, rows: list[Write]) -> None:
        await self._retry(lambda: self.try_write(rows))

    def try_set_shape(self, shape: Shape) -> int:
        """Propose a partition schema, and return its slot."""
        return self._propose(partial(self._replica.reshape, shape))

    def try_end_segment(self) -> int:
        """Propose an entry that closes the archive's segment, and return its slot."""
        return self._propose(self._replica.end_segment)

    def _propose(self, propose: Callable[[], int]) -> int:
        self.check()
        try:
            return propose()
        except (NotLeader, Busy) as error:
            raise NotServing from error

    async def committed(self, slot: int, timeout_s: float) -> bool:
        """Wait for an entry that was proposed in this term. False if its outcome is still unknown."""
        applied = await self._replica.wait_for(lambda: self.applied >= slot, timeout_s)
        return applied and self._replica.group.ballot == self._ballot

    # --- reading applied rows, as they are stored ---

    async def try_read(self, start: bytes, end: bytes, rows_max: int = 0) -> Page:
        """Read the first page of a key range. The leader serves at the moment of the return."""
        self.check()
        page = await self._trees.read_rows(self._replica, start, end)
        self.check()
        assert page is not None, "a replica whose B-tree cannot be read does not serve"
        rows = page[0]
        return (rows[:rows_max], rows[rows_max][0]) if 0 < rows_max < len(rows) else page

    async def read(self, start: bytes, end: bytes, rows_max: int = 0) -> Page:
        return await self._retry(lambda: self.try_read(start, end, rows_max))

    async def get(self, key: bytes) -> bytes:
        """One row; empty if there is none."""
        rows, _ = await self.read(key, key + b"\0")
        return rows[0][1] if rows else b""

    async def walk(self, start: bytes, end: bytes, rows_max: int = 0) -> AsyncIterator[list[Row]]:
        """Yield the non-empty pages of a key range. Each is read when it is asked for."""
        cursor: bytes | None = start
        while cursor is not None:
            rows, cursor = await self.read(cursor, end, rows_max)
            if rows:
                yield rows


class TermLocal(Generic[T]):
    """A value for each term, created on first use and released with the term."""

    def __init__(self, create: Callable[[Term], T]) -> None:
        self._create = create

    def of(self, term: Term) -> T:
        if self not in term.locals:
            term.locals[self] = self._create(term)
        value: T = term.locals[self]
        return value


class Terms:
    """The terms of the groups that a node leads."""

    def __init__(
        self,
        world: World,
        config: NodeConfig,
        rpc: Rpc,
        trees: Trees,
        replicas: Mapping[str, Replica],
        archive: ArchiveProgress,
    ) -> None:
        self.archive = archive
        self.world, self.config, self.rpc, self.trees = world, config, rpc, trees
        self.current: dict[str, Term] = {}
        self.on_change: list[Callable[[Term], object]] = []
        """Called when a term begins, and when its schema or configuration changes, before the next write."""
        self._replicas = replicas

    def update(self, replica: Replica) -> None:
        """End or begin a term after a replica has changed or was closed."""
        group = replica.spec.group
        if group in self.current and not self.current[group].lasts:
            for end in self.current.pop(group).on_end:
                end()
        term = self.current.get(group) or Term(self, replica)
        if term.lasts:
            self.current[group] = term
            for listener in self.on_change:
                listener(term)

    def serving(self, group: str) -> Term:
        """The term in which this node serves a group. Raises the :class:`RpcError` that tells a caller whom to ask."""
        if group not in self._replicas:
            raise RpcError("no-replica", group)
        term = self.current.get(group)
        if term is None:
            raise NotServing(self._replicas[group].group.leader_node)
        term.check()
        return term
