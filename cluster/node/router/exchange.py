"""A request under way at a router, and what the router does with it."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, NamedTuple, Protocol

import msgspec

from cluster.api.operation import Operation
from cluster.node.router.services import RouterServices
from cluster.wire.http import Request

Answer = Callable[[bytes], None]
"""Takes the whole response; an empty one closes the connection instead."""


class Exchange(msgspec.Struct, frozen=True):
    """An HTTP request with its response callback. A struct, since constructing one needs no Python call."""

    request: Request
    answer: Answer
    id: str


class Admitted(NamedTuple):
    """An authenticated request whose body is parsed but not yet validated."""

    operation: Operation
    body: dict[str, Any]
    services: RouterServices
    """For this caller."""


class Handler(Protocol):
    """The request-serving interface of a router, which interceptors can wrap."""

    def serve(self, request: Request, answer: Answer) -> None:
        """Carry a request out, and answer it."""
        ...

    def open(self, request: Request, answer: Answer) -> Exchange:
        """Start a request-response exchange, to be completed by :meth:`reply` or :meth:`fail`."""
        ...

    async def admit(self, request: Request) -> Admitted:
        """Authenticate a request and parse its operation and body. Raises :class:`~cluster.core.errors.ApiError`."""
        ...

    def reply(self, exchange: Exchange, status: int, body: bytes) -> None: ...

    def fail(self, exchange: Exchange, error: Exception) -> None: ...
