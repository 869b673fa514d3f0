"""Command dispatch at a router: find the leader, send the command, and decide whether a retry is safe.

A read may be tried again anywhere. A write is sent on to another node only when the first one *proves* that it proposed
nothing (``not-leader``, ``overloaded``); after any other failure it may have happened, and the caller is told 500.
"""

from __future__ import annotations

import asyncio
from collections import defaultdict, deque
from collections.abc import Callable, Iterable, Sequence
from functools import lru_cache, partial
from typing import Any, NamedTuple

import msgspec

from cluster.core.access.directory import KEY_DISABLED, key_disabled
from cluster.core.capacity.buckets import THROTTLED
from cluster.core.commands import Command, Outcome
from cluster.core.errors import ApiError
from cluster.core.keys import below
from cluster.core.probes import probe
from cluster.core.ranges import RangePage, RangeRead
from cluster.core.routing import Route
from cluster.core.splits.lineage import PARTED
from cluster.node import calls
from cluster.node.config import NodeConfig
from cluster.node.routes import CachedTable, MapUnavailable, Routes
from cluster.node.rpc import TIMEOUT, Method, P, Rpc, RpcError
from cluster.world import World

DEADLINE_S = 0.95
"""How long a router looks for a leader before it says 503. Longer would tie up callers, who are to hear within a second
where a partition has no quorum; shorter would show every election."""

LEADER_TIMEOUT_S = 1.0
LAST_TRY_S = 0.05
"""What an attempt gets at least, however little time is left."""
REPLICA_TIMEOUT_S = 0.3
"""An eventual read has other replicas to ask."""

RANGE_TIMEOUT_S = 1.0
"""A page is up to 1 MB out of a B-tree; one that takes longer is asked for elsewhere."""

BACKOFF_S = 0.03
SUSPECT_S = 0.3
"""A node that let a request time out gets at most one request in this time until it answers again."""

TIMED_MAX, TIMED_S = 15, 10.0
"""A node's latency is that of so many calls, if they are no older than this."""

ORDERS_MAX = 1024
"""Sets of nodes whose order by nearness is remembered."""

_outcome = msgspec.msgpack.Decoder(Outcome)
_page = msgspec.msgpack.Decoder(RangePage)


@lru_cache(maxsize=64)
def _decoder(result: Any) -> msgspec.msgpack.Decoder[Any]:
    return msgspec.msgpack.Decoder(result)


class Call(NamedTuple):
    """An RPC to a replication group, whose method takes ``(group, params)``. ``again``: it is safe to retry."""

    method: Method[tuple[str, Any], Any]
    params: Any
    decoder: msgspec.msgpack.Decoder[Any]
    again: bool
    timeout_s: float = LEADER_TIMEOUT_S


Done = Callable[[Outcome | Exception], None]
"""Told the outcome of a command, or what :meth:`Dispatch.run` raised."""


class FailedAttempt(NamedTuple):
    """An attempt that failed, and at which node."""

    node: str
    error: RpcError


def unavailable() -> ApiError:
    """Return the 503 error for a request that had no effect, so the client can safely retry."""
    return ApiError("ServiceUnavailableException", "The service is temporarily unable to handle the request.")


class NoRoom(ApiError):
    """A write was refused for want of disk space. Like :func:`unavailable`, it had no effect."""

    def __init__(self, why: str) -> None:
        super().__init__(unavailable().kind, why)


class Parted(ApiError):
    """A split has put the items of one request into different groups. The refusal changed nothing."""

    def __init__(self) -> None:
        super().__init__(unavailable().kind, unavailable().message)


def may_have_happened() -> ApiError:
    """The answer to a write whose fate this router does not know."""
    return ApiError("InternalServerError", "The request may or may not have been carried out.")


def _throttled(table: CachedTable, write: bool) -> ApiError:
    return table.schema.billing.throttled(write=write, partition=True)


class Dispatch:
    """Sends commands to replication groups."""

    def __init__(self, world: World, config: NodeConfig, rpc: Rpc, routes: Routes) -> None:
        self._world = world
        self._rpc = rpc
        self._routes = routes
        self._config = config
        self._suspects: dict[str, float] = {}  # node -> when it may be tried next
        self._avoided: list[str] = []
        self._orders: dict[tuple[str, ...], list[str]] = {}
        self._latest: defaultdict[str, deque[tuple[float, float]]] = defaultdict(partial(deque, maxlen=TIMED_MAX))
        """By node, when its latest calls were sent, and when they ended."""

    def latency_ms(self) -> dict[str, float]:
        """By storage node, the median time of the latest calls to it."""
        since_s = self._world.now() - TIMED_S
        medians = {}
        for node, times in self._latest.items():
            if took_s := sorted(ended_s - sent_s for sent_s, ended_s in times if ended_s > since_s):
                medians[node] = round(1000 * took_s[len(took_s) // 2], 1)
        return medians

    def avoid(self, nodes: list[str], for_s: float) -> None:
        """Set the nodes to avoid because they are about to stop. A write sent there by a stale route would have an
        unknown outcome, so they are used only if another member names them as its leader."""
        self._avoided = nodes
        self._world.call_at(self._world.now() + for_s, nodes.clear)

    def start(self, table: CachedTable, command: Command, done: Done) -> None:
        """Execute a command like :meth:`run`, but pass the result to the callback ``done``. A task is created only if
        the first node to try is unknown or suspect, or refuses."""
        at_hand = self._at_hand(table, command)
        if at_hand is None:
            self._world.spawn(self._finish(table, command, None, done), "command")
            return
        node, group = at_hand
        sent_s = self._world.now()

        def answered(code: str, result: Any) -> None:
            self._latest[node].append((sent_s, self._world.now()))
            if not code:
                if self._suspects:
                    self._suspects.pop(node, None)
                done(result)
            elif code == THROTTLED:
                done(_throttled(table, result))
            else:
                error = RpcError(code, result)
                self._note(node, error)
                self._world.spawn(self._finish(table, command, FailedAttempt(node, error), done), "command")

        timeout_s = REPLICA_TIMEOUT_S if command.kind == "get" and not command.consistent else LEADER_TIMEOUT_S
        self._rpc.ask(node, calls.COMMAND, (group, command), timeout_s, answered, _outcome)

    async def run_all(self, commands: Sequence[tuple[CachedTable, Command]]) -> list[Outcome | Exception]:
        """Execute commands concurrently, without a task each. Return what :meth:`run` returns or raises for each."""
        results: dict[int, Outcome | Exception] = {}
        finished = asyncio.Event()

        def done(place: int, result: Outcome | Exception) -> None:
            results[place] = result
            if len(results) == len(commands):
                finished.set()

        for place, (table, command) in enumerate(commands):
            self.start(self._newest(table), command, partial(done, place))
        if commands:
            await finished.wait()
        return [results[place] for place in range(len(commands))]

    def _at_hand(self, table: CachedTable, command: Command) -> tuple[str, str] | None:
        """Return a command's target node and group from the route cache; None if unknown or the node is suspect."""
        route = self._routes.look(table, command.key)
        if route is None:
            return None
        node = route.leader
        if command.kind == "get" and not command.consistent:
            node = self._nearest(route.nodes)[0] if route.nodes else ""
        return (node, route.group) if node and node not in self._suspects and node not in self._avoided else None

    async def _finish(self, table: CachedTable, command: Command, refused: FailedAttempt | None, done: Done) -> None:
        try:
            outcome = await self.run(table, command, refused)
        except Exception as error:
            done(error)
        else:
            done(outcome)

    def _nearest(self, nodes: tuple[str, ...]) -> list[str]:
        """Nodes with a group's replicas, those of the own zone first."""
        found = self._orders.get(nodes)
        if found is None:
            if len(self._orders) >= ORDERS_MAX:
                self._orders.clear()
            near = [peer.name for peer in self._config.peers if peer.az == self._config.az]
            found = sorted(nodes, key=lambda node: (node not in near, node))
            self._orders[nodes] = found
        return found

    async def run(self, table: CachedTable, command: Command, refused: FailedAttempt | None = None) -> Outcome:
        """Carry out a command, or go on after an attempt that was refused. Raises :class:`ApiError`: 503 when nothing
        was proposed, 500 when nobody can say."""
        if command.kind == "get" and not command.consistent:
            call = Call(calls.COMMAND, command, _outcome, True, REPLICA_TIMEOUT_S)
            read: Outcome = await self._ask_anyone(table, command.key, call)
            return read
        call = Call(calls.COMMAND, command, _outcome, command.kind == "get")
        outcome: Outcome = await self._ask_leader(table, command.key, call, refused)
        return outcome

    async def read_range(self, table: CachedTable, read: RangeRead) -> RangePage:
        """The first part of a range, from the partition where it begins. Raises :class:`ApiError`."""
        call = Call(calls.RANGE, read, _page, True, RANGE_TIMEOUT_S)
        key = below(read.end) if read.reverse else read.start
        ask = self._ask_leader if read.consistent else self._ask_anyone
        page: RangePage = await ask(table, key, call)
        return page

    async def ask_leader(
        self, table: CachedTable, key: bytes, method: Method[tuple[str, P], Any], params: P, result: Any, *, again: bool
    ) -> Any:
        """Have a method with parameters ``(group, params)`` carried out by the leader of a key's group. Raises
        :class:`ApiError`. ``again``: it may be repeated after a silence."""
        return await self._ask_leader(table, key, Call(method, params, _decoder(result), again))

    async def _ask_leader(
        self, table: CachedTable, key: bytes, call: Call, refused: FailedAttempt | None = None
    ) -> Any:
        deadline = self._world.now() + DEADLINE_S
        hint = ""
        tried = 0
        while self._world.now() < deadline:
            if refused is None:
                route = await self._route(table, key)
                node = self._choose(route, hint, tried)
                if not node:
                    await self._world.sleep(BACKOFF_S)
                    tried += 1
                    hint = ""
                    continue
                left_s = round(deadline - self._world.now(), 2)  # calls with the same timeout share a timer
                try:
                    return await self._send(node, route.group, call, min(call.timeout_s, max(left_s, LAST_TRY_S)))
                except RpcError as error:
                    refused = FailedAttempt(node, error)
            if refused.error.code == THROTTLED:
                raise _throttled(table, refused.error.detail)
            hint = self._judge(refused, call)
            refused = None
            if not hint:
                await self._world.sleep(BACKOFF_S)
                await self._refresh(table, key)
            tried += 1
        raise unavailable()

    def _judge(self, refused: FailedAttempt, call: Call) -> str:
        """Return the node to try after a failed attempt, or empty if the leader must be looked up again. Raises if a
        retry might execute the request twice."""
        node, error = refused
        if error.code in ("not-leader", "no-replica", "not-serving"):
            # Whoever has no replica names the group, which is nobody to ask.
            named = error.detail if isinstance(error.detail, str) and self._config.peer(error.detail) else ""
            return named if named != node else ""
        if error.code == PARTED:
            raise Parted from error
        if error.code == KEY_DISABLED:
            raise key_disabled(error.detail) from error
        if error.code == "overloaded":
            raise (NoRoom(error.detail) if isinstance(error.detail, str) else unavailable()) from error
        if not call.again:
            raise may_have_happened() from error
        return ""

    async def route(self, table: CachedTable, key: bytes) -> Route:
        """Which group holds a key, as far as is known here. Raises :class:`ApiError`."""
        return await self._route(table, key)

    def expect(self, items: Iterable[tuple[CachedTable, bytes]]) -> None:
        """Prefetch the routes of items that will soon be passed to :meth:`route`."""
        for table, key in items:
            self._routes.expect(self._newest(table), [key])

    @probe("route-find")
    async def _route(self, table: CachedTable, key: bytes) -> Route:
        route = self._routes.look(self._newest(table), key)
        if route is None:
            try:
                route = await self._fetch(table, key)
            except MapUnavailable as error:
                raise unavailable() from error
        if route is None:
            raise unavailable()
        return route

    async def _refresh(self, table: CachedTable, key: bytes) -> None:
        try:
            await self._fetch(table, key)
        except MapUnavailable:
            return  # the cached route is the best there is

    def _newest(self, table: CachedTable) -> CachedTable:
        """The same table as the cache has it now: it may have been split since a request began."""
        cached = self._routes.table(table.table.name)
        return cached if cached is not None and cached.table.id == table.table.id else table

    async def _fetch(self, table: CachedTable, key: bytes) -> Route | None:
        """Fetch a key's route from MemDS, and refetch the table if its partitions may have changed."""
        asked = self._newest(table)
        route = await self._routes.fetch_route(asked, key)
        if self._newest(table).stale:
            await self._routes.fetch_table(table.table.name)
        newest = self._newest(table)
        return route if newest is asked else newest.route(key) or await self._routes.fetch_route(newest, key)

    def _choose(self, route: Route, hint: str, tried: int) -> str:
        """Pick the node to try: the hinted one, else the cached leader, else each member in turn; skip suspects."""
        if route.leader and not tried and not self._suspects and route.leader not in self._avoided:
            return route.leader
        if hint in self._avoided and hint not in self._suspects:
            return hint
        candidates = [hint] if hint else []
        if route.leader and tried < 2:
            candidates.append(route.leader)
        if tried >= 1 and route.nodes:
            candidates.append(route.nodes[tried % len(route.nodes)])
        elif not route.leader and route.nodes:
            candidates.append(route.nodes[0])
        return next((node for node in candidates if not self._suspect(node)), "")

    def _suspect(self, node: str) -> bool:
        if node in self._avoided:
            return True
        until = self._suspects.get(node)
        if until is None:
            return False
        if until > self._world.now():
            return True
        self._suspects[node] = self._world.now() + SUSPECT_S  # one probe gets through
        return False

    @probe("command-send")
    async def _send(self, node: str, group: str, call: Call, timeout_s: float) -> Any:
        sent_s = self._world.now()
        try:
            result = await self._rpc.start(node, call.method, (group, call.params), timeout_s, call.decoder)
        except RpcError as error:
            self._note(node, error)
            raise
        finally:
            self._latest[node].append((sent_s, self._world.now()))
        if self._suspects:
            self._suspects.pop(node, None)
        return result

    def _note(self, node: str, error: RpcError) -> None:
        """Mark a node as suspect after a timeout; clear the mark after any other error."""
        if error.code == TIMEOUT:
            self._suspects[node] = self._world.now() + SUSPECT_S
        else:
            self._suspects.pop(node, None)

    async def _ask_anyone(self, table: CachedTable, key: bytes, call: Call) -> Any:
        for fresh in (False, True):
            if fresh:
                await self._refresh(table, key)
            route = await self._route(table, key)
            for node in [n for n in self._nearest(route.nodes) if not self._suspect(n)]:
                try:
                    return await self._send(node, route.group, call, call.timeout_s)
                except RpcError as error:
                    if error.code == KEY_DISABLED:
                        raise key_disabled(error.detail) from None
                    if error.code == THROTTLED:  # to ask the others would treble the load on a hot partition
                        raise _throttled(table, error.detail) from None
        raise unavailable()
