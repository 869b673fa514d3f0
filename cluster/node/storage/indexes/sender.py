"""Index changes on their way from a table's groups to the groups of its global indexes.

A leader drains each queue of its outbox in order, one *window* of changes at a time. A window is resent until all of it
is acknowledged. With the receivers' high-water marks (:mod:`cluster.core.marks`), each change then takes effect exactly
once and in order.
"""

from __future__ import annotations

import asyncio

from cluster.core.partition.index_outbox import SentChange
from cluster.core.probes import probe
from cluster.core.ranges import Row
from cluster.core.routing import Route
from cluster.core.shape import IndexShape, index_table
from cluster.core.side import OUTBOX, bounds
from cluster.node import calls
from cluster.node.replicas.term import RETRY_S, Term, TermLocal, Terms
from cluster.node.routes import CachedTable, MapUnavailable, Routes
from cluster.node.rpc import RpcError

WINDOW_BYTES = 256 * 1024
SEND_TIMEOUT_S = 1.0
DELETE_AFTER_S = 0.03
"""Rows that are done with are deleted together after this time: one log entry serves many."""

DELETE_ROWS_MAX = 512
BURST_S = 300.0
"""Unused units that an index keeps [P22 §4.1]."""


class IndexSender:
    """Runs a sender of global index changes for each indexed group that this node leads."""

    def __init__(self, terms: Terms) -> None:
        self._routes = Routes(terms.world, terms.config, terms.rpc)
        senders = TermLocal(lambda term: self._start(term))  # late binding, for the probe
        terms.on_change.append(lambda term: term.machine.outbox and senders.of(term))

    @probe("index-sender-start")
    def _start(self, term: Term) -> GroupSender:
        sender = GroupSender(term, self._routes)
        term.spawn(sender.run(), "propagate")
        return sender


class GroupSender:
    """Sends one group's changes to its table's global indexes for one term."""

    def __init__(self, term: Term, routes: Routes) -> None:
        assert term.machine.outbox is not None
        self._term = term
        self._world = term.world
        self._routes = routes
        self.outbox = term.machine.outbox
        self.outbox.reset()
        self._bound = term.machine.clock  # what its predecessors have numbered
        self._signals: dict[str, asyncio.Event] = {"": asyncio.Event()}  # by index; "": for the deletion of rows
        self.outbox.wake = self._wake

    async def run(self) -> None:
        """Queue the index changes that earlier leaders left, then start sending to every index."""
        left = await self._read_outbox()
        if left:
            self._world.event("outbox-recovered", group=self._term.spec.group, rows=len(left))
        self.outbox.recovered(left, self._bound)
        await self._delete_forever()

    @probe("outbox-read")
    async def _read_outbox(self) -> list[Row]:
        return [row async for rows in self._term.walk(*bounds(OUTBOX)) for row in rows]

    def _wake(self) -> None:
        for target in self.outbox.queues if self._term.lasts else ():
            if target not in self._signals:
                self._signals[target] = asyncio.Event()
                self._world.spawn(self._send_forever(target), "propagate-queue")
        for signal in self._signals.values():
            signal.set()

    async def _send_forever(self, target: str) -> None:
        signal, outbox = self._signals[target], self.outbox
        tokens, counted_at = 0.0, self._world.now()
        while self._term.lasts and target in outbox.queues:
            signal.clear()
            window = outbox.window(target, self._term.config.limits.index_window_rows, WINDOW_BYTES)
            if not window:
                await signal.wait()
                continue
            rate, now = outbox.queues[target].index.write_rate, self._world.now()
            tokens, counted_at = min(tokens + (now - counted_at) * rate, rate * BURST_S), now
            if rate and tokens <= 0:
                await self._world.sleep(min(1.0, (1 - tokens) / rate))
                continue
            tokens -= sum(sent.units for sent in window) if rate else 0
            if await self._deliver(target, window):
                outbox.acknowledged(target, len(window))
                self._signals[""].set()
        self._signals.pop(target, None)

    @probe("index-deliver")
    async def _deliver(self, target: str, window: list[SentChange]) -> bool:
        """Send a batch of index changes until all are acknowledged. False if the term ends or the index is gone."""
        left = window
        fresh = False
        while left:
            queue = self.outbox.queues.get(target)
            if not self._term.lasts or queue is None:
                return False
            table = await self._table(queue.index)
            if table is not None:
                left = await self._send(table, left, fresh)
            if left:
                fresh = True
                await self._world.sleep(RETRY_S)
        # In a new term, the queue begins with other changes than this window.
        return self._term.lasts

    async def _table(self, index: IndexShape) -> CachedTable | None:
        """The index's partitions; None while they are not known, or those known are of an index that had its name."""
        name = index_table(self.outbox.shape.table, index.name)
        table = self._routes.table(name)
        if table is None or table.stale or table.table.id != index.id:
            try:
                table = await self._routes.fetch_table(name)
            except MapUnavailable:
                table = self._routes.table(name)
        return table if table is not None and table.table.id == index.id else None

    async def _send(self, table: CachedTable, window: list[SentChange], fresh: bool) -> list[SentChange]:
        """Send changes to the groups that hold their rows, all at once; what was not acknowledged.

        Where nobody knows who holds a row, nothing of its write and of later ones is sent: the group might be one that
        takes these, and its mark would then say that it has had the earlier one.
        """
        routes = await self._routes_of(table, window, fresh)
        parts: dict[str, tuple[Route, list[SentChange]]] = {}
        for sent, route in zip(window, routes, strict=False):
            if len(routes) == len(window) or sent.position < window[len(routes)].position:
                parts.setdefault(route.group, (route, []))[1].append(sent)
        taken = await asyncio.gather(*(self._ask(route, part) for route, part in parts.values()))
        done = {id(sent) for (_, part), took in zip(parts.values(), taken, strict=True) if took for sent in part}
        return [sent for sent in window if id(sent) not in done]

    async def _routes_of(self, table: CachedTable, window: list[SentChange], fresh: bool) -> list[Route]:
        """Look up the route of each index change in a batch, stopping at the first unknown one. With ``fresh``, fetch
        each group's route again instead of using the cache."""
        routes: list[Route] = []
        known: set[str] = set()
        for sent in window:
            route = table.route(sent.key)
            if route is None or (fresh and route.group not in known):
                route = await self._route(table, sent.key)
            if route is None:
                break
            known.add(route.group)
            routes.append(route)
        return routes

    async def _route(self, table: CachedTable, key: bytes) -> Route | None:
        try:
            return await self._routes.fetch_route(table, key)
        except MapUnavailable:
            return table.route(key)

    async def _ask(self, route: Route, part: list[SentChange]) -> bool:
        """Send index changes to a group's leader: try the cached leader, then any redirect, then each member, since the
        map may be stale and impossible to refresh. Duplicate delivery is harmless."""
        spec = self._term.spec
        nodes = dict.fromkeys([route.leader, *route.nodes] if route.leader else route.nodes)
        waiting, asked = list(nodes), set[str]()
        while waiting and self._term.lasts:
            node = waiting.pop(0)
            asked.add(node)
            try:
                params = (route.group, spec.start, spec.end, part)
                await self._term.rpc.start(node, calls.INDEX_APPLY, params, SEND_TIMEOUT_S)
                return True
            except RpcError as error:
                named = error.detail if error.code == "not-leader" and isinstance(error.detail, str) else ""
                if named:
                    waiting = [n for n in dict.fromkeys([named, *waiting]) if n not in asked]
        return False

    async def _delete_forever(self) -> None:
        """Keep deleting the outbox rows whose changes every index has acknowledged."""
        signal, outbox = self._signals[""], self.outbox
        while self._term.lasts:
            if not outbox.finished:
                signal.clear()
                await signal.wait()
                continue
            await self._term.sleep(DELETE_AFTER_S)
            rows, outbox.finished = outbox.finished[:DELETE_ROWS_MAX], outbox.finished[DELETE_ROWS_MAX:]
            await self._term.write([(row, None) for row in rows])
