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
    """A request and where its answer goes. A struct, since those are made without a call."""

    request: Request
    answer: Answer
    id: str


class Admitted(NamedTuple):
    """A request of a known caller, not yet checked."""

    operation: Operation
    body: dict[str, Any]
    services: RouterServices
    """For this caller."""


class Handler(Protocol):
    """The part of a router that serves requests, in front of which others may stand."""

    def serve(self, request: Request, answer: Answer) -> None:
        """Carry a request out, and answer it."""
        ...

    def open(self, request: Request, answer: Answer) -> Exchange:
        """A request that is to be answered by :meth:`reply` or :meth:`fail`."""
        ...

    async def admit(self, request: Request) -> Admitted:
        """What is asked, once it is known who asks. Raises :class:`~cluster.core.errors.ApiError`."""
        ...

    def reply(self, exchange: Exchange, status: int, body: bytes) -> None: ...

    def fail(self, exchange: Exchange, error: Exception) -> None: ...
