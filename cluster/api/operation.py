"""The interface between API operations and the router: an operation is a name and a few functions.

Three kinds. A :class:`DataOperation` is one command on one item, and the router's short path is made for it. A
:class:`ControlOperation` is answered by the control plane. A :class:`CompositeOperation` takes several steps (a page of
a range, many items, a transaction): it is a coroutine, its *plan*, over what a router can do, its :class:`Services`.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Protocol, TypeVar

import msgspec

from cluster.api.clauses import Clauses
from cluster.api.tables import TableSchema
from cluster.core.commands import Command, Outcome
from cluster.core.errors import ApiError
from cluster.core.expressions.legacy import AttributeUpdate, Expected
from cluster.core.items import Item
from cluster.core.ranges import RangePage, RangeRead
from cluster.core.transactions import SeenItem, WriteResult
from cluster.wire.json import read_body

if TYPE_CHECKING:
    from cluster.api.streams import Shards

TARGET_PREFIX = "DynamoDB_20120810."
STREAMS_PREFIX = "DynamoDBStreams_20120810."

T = TypeVar("T")

__all__ = [
    "CompositeOperation",
    "ControlOperation",
    "DataOperation",
    "DataRequest",
    "Operation",
    "ServedTable",
    "Services",
    "find_in",
    "read_body",
]


class DataRequest(msgspec.Struct, frozen=True):
    """A checked request on one item, before its table is known to exist."""

    table: str
    content: Item
    """The item to put, or the key."""
    clauses: Clauses
    body: Mapping[str, Any]
    expected: Expected | None = None
    updates: tuple[AttributeUpdate, ...] = ()
    """Conditions and updates from before expressions."""


@dataclass(frozen=True, slots=True)
class DataOperation:
    """An operation on one item. All three functions raise :class:`ApiError`."""

    name: str
    write: bool
    """Whether it may change the item: after a lost answer the item may or may not have changed."""
    check: Callable[[dict[str, Any]], DataRequest]
    """Everything that needs no table. Takes the decoded body."""
    prepare: Callable[[DataRequest, TableSchema], Command]
    """Everything that needs the key schema."""
    respond: Callable[[Command, Outcome], bytes]
    """The body of the answer; raises the outcome's failure."""


@dataclass(frozen=True, slots=True)
class ControlOperation:
    """An operation that the control plane, or the router alone, answers."""

    name: str
    check: Callable[[dict[str, Any]], dict[str, Any]]
    """The validated request, as plain values for the control plane."""
    respond: Callable[[dict[str, Any]], bytes]
    """The body of the answer, from what the control plane said."""
    local: bool = False
    """A router answers it alone, from the checked request."""


class ServedTable(Protocol):
    """A table as a router's cache has it; obtained from :meth:`Services.table` and handed back to other services."""

    @property
    def schema(self) -> TableSchema: ...


class Services(Protocol):
    """The router services that multi-step operations use. Failures raise :class:`ApiError`: 503 if nothing was
    proposed, 500 if it is unknown whether a write happened."""

    async def table(self, name: str, *, fresh: bool = False) -> ServedTable:
        """Look up the caller's table by name or ARN, or raise ``ResourceNotFoundException``. The name of an index's
        partitions (:func:`~cluster.core.shape.index_table`) is accepted too. Pass ``fresh`` if the cached entry may be
        too old to include what the request names."""
        ...

    def take(self, table: ServedTable, *, reads: float = 0.0, writes: float = 0.0) -> bool:
        """Spend capacity units before the work, the least it can need; False where the table's budget is exhausted."""
        ...

    def charge(self, table: ServedTable, *, reads: float = 0.0, writes: float = 0.0) -> None:
        """Charge a table for the capacity units that a request used beyond those reserved by :meth:`take`."""
        ...

    async def run(self, table: ServedTable, command: Command) -> Outcome:
        """Run a command at its key's leader (an eventual get: at any replica). Rejections are in the outcome."""
        ...

    async def run_all(self, commands: Sequence[tuple[ServedTable, Command]]) -> list[Outcome | ApiError]:
        """Run commands concurrently and return, in order, what :meth:`run` returned or raised for each."""
        ...

    async def read_range(self, table: ServedTable, read: RangeRead) -> RangePage:
        """Read rows from the first partition of a key range, up to the read's limits or the partition's end. The
        ``rest`` of the returned :class:`RangePage` is the range that remains to be read."""
        ...

    async def transact_write(
        self, actions: Sequence[tuple[ServedTable, Command]], token: str, digest: str
    ) -> WriteResult:
        """Perform write actions atomically. A non-empty ``token`` makes the transaction idempotent for ten minutes;
        ``digest`` distinguishes the request from a different one with the same token."""
        ...

    async def transact_read(self, wanted: Sequence[tuple[ServedTable, bytes]]) -> list[SeenItem]:
        """Read items by key as of one moment; an item is marked ``ongoing`` if a write transaction conflicted."""
        ...

    async def each(self, steps: Sequence[Awaitable[T]]) -> list[T | ApiError]:
        """Run steps concurrently, starting them in order, and return each one's result or error in that order."""
        ...

    async def control(self, name: str, request: dict[str, Any]) -> dict[str, Any]:
        """Ask the control plane."""
        ...

    def shards(self) -> Shards:
        """The service that reads the shards of the caller's streams."""
        ...

    def wall(self) -> float:
        """Seconds since the epoch; may step."""
        ...


@dataclass(frozen=True, slots=True)
class CompositeOperation:
    """An operation of several steps."""

    name: str
    check: Callable[[dict[str, Any]], Any]
    """Everything that needs no table. Takes the decoded body; what it returns is for the plan alone."""
    plan: Callable[[Any, Services], Awaitable[bytes]]
    """Carries the request out and gives the body of the answer. Raises :class:`ApiError`."""


Operation = DataOperation | ControlOperation | CompositeOperation


def find_in(operations: Mapping[str, Operation], target: str, prefix: str = TARGET_PREFIX) -> Operation:
    """The operation an ``x-amz-target`` header names, or ``UnknownOperationException``."""
    operation = operations.get(target[len(prefix) :]) if target.startswith(prefix) else None
    if operation is None:
        raise ApiError("UnknownOperationException")
    return operation
