"""Applies the faults of :mod:`cluster.core.api_faults` to a router's requests and responses.

A request is first checked as always, so that a wrong one gets the refusal that it deserves. What happens *after* the
request was carried out happens to its answer, on the way to the client; an answer that says that nothing was done is
left as it is.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import Any, NamedTuple, cast

import msgspec

from cluster.api import failures
from cluster.api.mentioned import Mention, mentions, table_of
from cluster.api.operation import CompositeOperation, DataOperation, Operation, ServedTable
from cluster.api.selection import RowSource, find_source
from cluster.core.api_faults import ITEMS, KINDS, STALE, WRITES, ActiveApiFault, ApiFaults, Asked, attempt_in
from cluster.core.commands import Command, Outcome
from cluster.core.errors import ApiError
from cluster.core.ranges import RangePage, RangeRead
from cluster.node.config import NodeConfig
from cluster.node.router.dispatch import unavailable
from cluster.node.router.exchange import Answer, Exchange, Handler
from cluster.node.router.past import Past
from cluster.node.router.services import RouterServices
from cluster.node.router.stale_pages import rewound, unfiltered
from cluster.node.routes import CachedTable
from cluster.node.rpc import Rpc
from cluster.wire.http import Request
from cluster.wire.protocol import answer_outsider
from cluster.world import World

DONE = b"HTTP/1.1 200 "
CLOSE = b""
"""For an answer: the connection is closed instead."""


class AcceptedRequest(NamedTuple):
    """A request that has passed every check but those of its table."""

    exchange: Exchange
    operation: Operation
    body: dict[str, Any]
    checked: Any
    mentioned: list[Mention]
    asked: Asked
    services: RouterServices
    """For its caller."""


class BadAnswers:
    """Intercepts requests to a router's :class:`~cluster.node.router.exchange.Handler` to apply active API faults."""

    def __init__(
        self,
        world: World,
        config: NodeConfig,
        rpc: Rpc,
        handler: Handler,
        faults: ApiFaults,
    ) -> None:
        self._world = world
        self._handler = handler
        self._faults = faults
        self._past = Past(world, config, rpc)

    def forget(self) -> None:
        """Discard the item versions saved for stale reads, once no API fault is active."""
        self._past.clear()

    def serve(self, request: Request, answer: Answer) -> None:
        """Serve a request in place of :meth:`Handler.serve`, applying an active API fault if one matches."""
        operation = request.headers.get("x-amz-target", "").rpartition(".")[2]
        standing = self._faults.standing(self._world.now())
        ageing = operation in WRITES and any(each.fault.what in STALE for each in standing)
        if ageing or any(operation in (each.fault.operations or KINDS[each.fault.what]) for each in standing):
            self._world.spawn(self._consider(request, answer), "api-fault")
        else:
            self._handler.serve(request, answer)

    async def _consider(self, request: Request, answer: Answer) -> None:
        exchange = self._handler.open(request, answer)
        try:
            sent = await self._read(exchange)
            if sent is not None:
                await self._note(sent)
            fault = self._faults.choose(sent.asked, self._world.now()) if sent is not None else None
            if sent is None or fault is None:
                self._handler.serve(request, answer)
            else:
                await self._spoil(sent, fault)
        except Exception as error:
            self._handler.fail(exchange, error)

    async def _read(self, exchange: Exchange) -> AcceptedRequest | None:
        """Authenticate and parse a request for matching against faults; None if it will be rejected anyway."""
        request = exchange.request
        if answer_outsider(request, exchange.id) is not None:
            return None
        try:
            operation, body, services = await self._handler.admit(request)
            checked = operation.check(body)
            mentioned = mentions(body) if operation.name in ITEMS else []
            places = tuple([(one.table, await _key_of(one, services)) for one in mentioned]) or ((table_of(body), ""),)
        except ApiError:
            return None
        headers = request.headers
        call, attempt = headers.get("amz-sdk-invocation-id", ""), attempt_in(headers.get("amz-sdk-request", ""))
        asked = Asked(operation.name, places, call, attempt, services.account)
        return AcceptedRequest(exchange, operation, body, checked, mentioned, asked, services)

    async def _note(self, sent: AcceptedRequest) -> None:
        """Save the items that a write is about to change, if a stale-read fault covers them."""
        if sent.asked.operation not in WRITES:
            return
        for standing in self._faults.standing(self._world.now()):
            if standing.fault.what in STALE:
                for at in standing.concerned(sent.asked):
                    await self._past.note(sent.mentioned[at], sent.services)

    async def _spoil(self, sent: AcceptedRequest, fault: ActiveApiFault) -> None:
        exchange, what = sent.exchange, fault.fault.what
        if what in ("error-after", "cut-after", "slow"):
            self._handler.serve(exchange.request, partial(self._afterwards, sent, fault))
        elif what == "unprocessed":
            await self._with(sent, fault, Sparing(sent.services))
        elif what in STALE:
            since = self._world.now() - fault.fault.seconds
            source = await find_source(sent.services, sent.body) if sent.asked.operation in ("Query", "Scan") else None
            if what == "index-lag" and source is not None and source.rows is source.table:
                source = None
            await self._with(sent, fault, Remembering(sent.services, self._past, since, source))
        else:
            error = None if what == "cut-before" else await self._error(sent, fault)
            fault.hit += 1
            if error is None:
                exchange.answer(CLOSE)
            else:
                self._handler.fail(exchange, error)

    async def _error(self, sent: AcceptedRequest, fault: ActiveApiFault) -> ApiError:
        """Build the error for a fault that rejects a request without executing it."""
        what, operation = fault.fault.what, sent.asked.operation
        concerned, items = fault.concerned(sent.asked), len(sent.mentioned)
        if what == "throttled" and operation not in ITEMS:
            return failures.rate_exceeded(operation)
        if what == "throttled":
            table = await sent.services.table(sent.mentioned[concerned[0]].table)
            return failures.throttle(operation, msgspec.json.decode(table.table.description), items, concerned)
        if what == "conflict":
            return failures.conflict(operation, items, concerned)
        if what == "unavailable":
            return unavailable()
        return {"over-limit": failures.over_limit, "expired": failures.expired}.get(what, failures.internal_error)()

    def _afterwards(self, sent: AcceptedRequest, fault: ActiveApiFault, response: bytes) -> None:
        """Apply a fault to a successful response: delay it, close the connection, or send an error instead."""
        exchange = sent.exchange
        if not response.startswith(DONE):
            fault.spare(sent.asked)
            exchange.answer(response)
            return
        fault.hit += 1
        if fault.fault.what == "slow":
            self._world.call_at(self._world.now() + fault.fault.seconds, partial(exchange.answer, response))
        elif fault.fault.what == "cut-after":
            exchange.answer(CLOSE)
        else:
            self._handler.fail(exchange, failures.internal_error())

    async def _with(self, sent: AcceptedRequest, fault: ActiveApiFault, services: Altered) -> None:
        """Execute a request with faulty router services, which skip items or return stale ones."""
        operation = sent.operation
        if isinstance(operation, CompositeOperation):
            body = await operation.plan(sent.checked, services)
        else:
            assert isinstance(operation, DataOperation)
            table = await services.table(sent.checked.table)
            command = operation.prepare(sent.checked, table.schema)
            body = operation.respond(command, await services.run(table, command))
        if services.altered:
            fault.hit += 1
        else:
            fault.spare(sent.asked)
        self._handler.reply(sent.exchange, 200, body)


async def _key_of(mention: Mention, services: RouterServices) -> str:
    """The partition key's value as text."""
    table = await services.table(mention.table)
    value = (mention.content or {}).get(table.schema.key.hash.name)
    return str(next(iter(value.values()))) if isinstance(value, dict) and value else ""


class Altered(RouterServices):
    """Base class for router services changed by a fault. ``altered``: whether the request was affected."""

    def __init__(self, services: RouterServices) -> None:
        self.__dict__.update(services.__dict__)
        self.altered = False


class Sparing(Altered):
    """Router services that throttle every second item of a batch, admitting the first."""

    def __init__(self, services: RouterServices) -> None:
        super().__init__(services)
        self._asked = 0

    def take(self, table: ServedTable, *, reads: float = 0.0, writes: float = 0.0) -> bool:
        self._asked += 1
        if self._asked % 2:
            return super().take(table, reads=reads, writes=writes)
        self.altered = True
        return False


class Remembering(Altered):
    """Router services whose eventually consistent reads return items as of a time in the past."""

    def __init__(self, services: RouterServices, past: Past, at_s: float, source: RowSource | None) -> None:
        """``source`` is the table or index whose ranges are stale, if any."""
        super().__init__(services)
        self._past = past
        self._at_s = at_s
        self._source = source

    async def run(self, table: ServedTable, command: Command) -> Outcome:
        old = None
        if command.kind == "get" and not command.consistent:
            old = self._past.at(cast(CachedTable, table).table.name, command.key, self._at_s)
        if old is None:
            return await super().run(table, command)
        self.altered = True
        return old

    async def run_all(self, commands: Sequence[tuple[ServedTable, Command]]) -> list[Outcome | ApiError]:
        return await self.each([self.run(table, command) for table, command in commands])

    async def read_range(self, table: ServedTable, read: RangeRead) -> RangePage:
        if self._source is not None and not read.consistent:
            changed = self._past.changed_since(cast(CachedTable, self._source.table).table.name, self._at_s)
            if changed and (
                page := rewound(self._source, read, await super().read_range(table, unfiltered(read)), changed)
            ):
                self.altered = True
                return page
        return await super().read_range(table, read)
