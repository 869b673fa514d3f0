"""What a router does for operations of several steps, and the steps its one-item path shares with them.

The other side of :class:`cluster.api.operation.Services`: tables from the cache or MemDS, budgets, commands and ranges
through :class:`~cluster.node.router.dispatch.Dispatch`, and the control plane. No state of its own.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from copy import copy
from typing import TYPE_CHECKING, Any, TypeVar, cast

from cluster.api.accounts import Caller
from cluster.api.operation import ServedTable
from cluster.api.tables import ACCOUNT, item_table_not_found
from cluster.core.access.policy import Principal
from cluster.core.commands import Command, Outcome
from cluster.core.errors import ApiError
from cluster.core.ranges import RangePage, RangeRead
from cluster.core.transactions import SeenItem, WriteResult
from cluster.node.config import NodeConfig
from cluster.node.router.control_client import ControlClient
from cluster.node.router.dispatch import Dispatch, unavailable
from cluster.node.router.throttle import TableBudget, Throttle
from cluster.node.router.transaction_coordinator import ItemAction, TransactionCoordinator
from cluster.node.router.transaction_ledger import TransactionLedger
from cluster.node.routes import CachedTable, MapUnavailable, Routes
from cluster.node.rpc import Rpc
from cluster.world import World

if TYPE_CHECKING:
    from cluster.api.streams import Shards

SERVED = frozenset(("ACTIVE", "UPDATING"))
"""States of a table whose items can be used."""

AT_ONCE = 25
"""Steps of one request that are under way together."""

S = TypeVar("S")
T = TypeVar("T")


async def _in_rounds(
    steps: Sequence[S], carry_out: Callable[[Sequence[S]], Awaitable[Sequence[T | BaseException]]]
) -> list[T | ApiError]:
    """Run steps in batches; return each one's result or API error. Any other error is a bug, and is raised."""
    results: list[T | ApiError] = []
    for first in range(0, len(steps), AT_ONCE):
        for result in await carry_out(steps[first : first + AT_ONCE]):
            if isinstance(result, BaseException) and not isinstance(result, ApiError):
                raise result
            results.append(result)
    return results


class RouterServices:
    """One router's :class:`~cluster.api.operation.Services`: for itself, with the catalog's names of tables, or for the
    caller of a request (:meth:`of`)."""

    def __init__(
        self, world: World, config: NodeConfig, rpc: Rpc, routes: Routes, throttle: Throttle, dispatch: Dispatch
    ) -> None:
        self._world = world
        self._rpc = rpc
        self._routes = routes
        self._throttle = throttle
        self._dispatch = dispatch
        self._control = ControlClient(world, config, rpc)
        self._caller = Caller(ACCOUNT, "")
        self._region = config.region
        self._unauthorized: tuple[Principal, dict[str, Any]] | None = None
        """Who asks for what, until policies have allowed it."""
        self.mark: Callable[[Command], Command] = lambda command: command
        """:attr:`cluster.node.router.node.Router.mark` for one request."""
        self.ledger = TransactionLedger(world, self, dispatch)
        self._coordinator = TransactionCoordinator(world, self, dispatch, self.ledger)

    def of(self, who: Principal, operation: str, body: dict[str, Any]) -> RouterServices:
        """Return a copy of these services for one request, resolving table names in its caller's account."""
        services = copy(self)
        services._caller = Caller(who.account, operation)
        services._unauthorized = (who, body)
        return services

    async def authorize(self) -> None:
        """Check the validated request against all policies, once. A user's request needs this first; an account root's
        only when it involves a table with a policy, an ARN, or the control plane."""
        if self._unauthorized is not None:
            from cluster.node.router.authorization import authorize  # it needs all parsers

            who, body = self._unauthorized
            owners = await authorize(who, self._region, self._caller.operation, body, self._known)
            self._caller, self._unauthorized = self._caller._replace(owners=owners), None

    @property
    def account(self) -> str:
        """The account of the caller that these services act for."""
        return self._caller.account

    def shards(self) -> Shards:
        from cluster.node.router.shard_reads import ShardReads  # most routers never read a stream

        return ShardReads(self, self._dispatch, self._routes, self._rpc)

    def wall(self) -> float:
        return self._world.wall()

    async def table(self, name: str, *, fresh: bool = False) -> CachedTable:
        if name.startswith("arn:"):
            await self.authorize()
        table = await self._find(self._caller.find(name), fresh=fresh)
        if table.policies:
            await self.authorize()
        return table

    async def _find(self, name: str, *, fresh: bool) -> CachedTable:
        announced = self._routes.version
        table = await self._known(name, fresh=fresh)
        if table is None or table.table.status not in SERVED:
            # MemDS may have missed the change that made the table ACTIVE.
            raise unavailable() if self._routes.fetched_version < announced else item_table_not_found()
        return table

    async def _known(self, name: str, *, fresh: bool = False) -> CachedTable | None:
        """Look up a table in the cache or MemDS, whatever its status; None if it does not exist."""
        table = self._routes.table(name)
        # Without MemDS, waiting for a stale table would end with the cached one too.
        if table is None or (table.stale and not self._routes.unavailable) or fresh or table.table.status not in SERVED:
            try:
                table = await self._routes.fetch_table(name)
            except MapUnavailable as error:
                table = self._routes.table(name)
                if table is None or table.table.status not in SERVED:  # it may be served by now
                    raise unavailable() from error
        return table

    def budget(self, table: CachedTable) -> TableBudget:
        return self._throttle.budget(table.table.id, table.read_rate, table.write_rate)

    def take(self, table: ServedTable, *, reads: float = 0.0, writes: float = 0.0) -> bool:
        budget = self.budget(cast(CachedTable, table))
        now = self._world.now()
        return (not reads or budget.reads.take(reads, now)) and (not writes or budget.writes.take(writes, now))

    def charge(self, table: ServedTable, *, reads: float = 0.0, writes: float = 0.0) -> None:
        budget = self.budget(cast(CachedTable, table))
        if reads:
            budget.reads.charge(reads)
        if writes:
            budget.writes.charge(writes)

    async def run(self, table: ServedTable, command: Command) -> Outcome:
        return await self._dispatch.run(cast(CachedTable, table), self.mark(command))

    async def run_all(self, commands: Sequence[tuple[ServedTable, Command]]) -> list[Outcome | ApiError]:
        marked = [(cast(CachedTable, table), self.mark(command)) for table, command in commands]
        return await _in_rounds(marked, self._dispatch.run_all)

    async def read_range(self, table: ServedTable, read: RangeRead) -> RangePage:
        cached = cast(CachedTable, table)
        try:
            return await self._dispatch.read_range(cached, read)
        except ApiError as error:
            if error.kind == "ServiceUnavailableException":
                # Nobody serves the rows: it may be that they were deleted since this router last heard of the table.
                await self._find(cached.table.name, fresh=True)
            raise

    async def transact_write(
        self, actions: Sequence[tuple[ServedTable, Command]], token: str, digest: str
    ) -> WriteResult:
        steps = [ItemAction(cast(CachedTable, table), self.mark(command)) for table, command in actions]
        return await self._coordinator.write(steps, self._caller.token(token), digest)

    async def transact_read(self, wanted: Sequence[tuple[ServedTable, bytes]]) -> list[SeenItem]:
        return await self._coordinator.read([(cast(CachedTable, table), key) for table, key in wanted])

    async def each(self, steps: Sequence[Awaitable[T]]) -> list[T | ApiError]:
        return await _in_rounds(steps, lambda some: asyncio.gather(*some, return_exceptions=True))

    async def control(self, name: str, request: dict[str, Any]) -> dict[str, Any]:
        await self.authorize()
        return await self._control.ask(name, self._caller.address(request))
