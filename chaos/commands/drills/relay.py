"""Carries a WebSocket between a player and the application as bytes, so that whatever the two agree on works."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import closing, suppress
from http import HTTPStatus
from typing import NamedTuple

from starlette.responses import Response

PIECE_BYTES = 64 << 10
SWITCHING = b"101"


class Head(NamedTuple):
    """That of a request or of a response."""

    first_line: bytes
    fields: list[tuple[bytes, bytes]]

    def __bytes__(self) -> bytes:
        return b"\r\n".join([self.first_line, *map(b": ".join, self.fields), b"", b""])


class Peer(NamedTuple):
    """The connection to a player, or to the application."""

    reader: asyncio.StreamReader
    writer: asyncio.StreamWriter

    async def read_head(self) -> Head:
        """Raises :class:`ConnectionError` if there is none."""
        try:
            first_line, *lines = (await self.reader.readuntil(b"\r\n\r\n")).split(b"\r\n")
        except (asyncio.IncompleteReadError, asyncio.LimitOverrunError):
            raise ConnectionError("no head of HTTP") from None
        fields = (line.partition(b":") for line in lines if line)
        return Head(first_line, [(name, value.strip()) for name, _, value in fields])

    def refuse(self, response: Response) -> None:
        status = HTTPStatus(response.status_code)
        head = Head(f"HTTP/1.1 {status.value} {status.phrase}".encode(), response.raw_headers)
        self.writer.write(bytes(_as_the_last(head)) + response.body)

    async def copy_to(self, other: Peer) -> None:
        while piece := await self.reader.read(PIECE_BYTES):
            other.writer.write(piece)
            await other.writer.drain()


def protocol_for(serve: Callable[[Peer], Awaitable[None]]) -> type[asyncio.Protocol]:
    """What uvicorn takes as its ``ws``. ``serve`` gets each connection that asks for a WebSocket, from its head on."""

    async def connected(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        # One side has gone, or the drill is over. Some versions of asyncio print an error if this task is cancelled.
        with closing(writer), suppress(OSError, asyncio.CancelledError):
            await serve(Peer(reader, writer))

    class Upgraded(asyncio.StreamReaderProtocol):
        def __init__(self, **_: object) -> None:
            super().__init__(asyncio.StreamReader(), connected)

    return Upgraded


async def relay(answer: Head, application: Peer, player: Peer) -> None:
    """Pass on the application's answer to the handshake, and all that follows, until either side ends."""
    if answer.first_line.split()[1:2] == [SWITCHING]:
        player.writer.write(bytes(answer))
        await first_of(application.copy_to(player), player.copy_to(application))
    else:
        # A further request on this connection would reach the application unchecked.
        player.writer.write(bytes(_as_the_last(answer)))
        await first_of(application.copy_to(player), player.reader.read(1))


def _as_the_last(head: Head) -> Head:
    fields = [(name, value) for name, value in head.fields if name.lower() != b"connection"]
    return Head(head.first_line, [*fields, (b"Connection", b"close")])


async def first_of(*works: Awaitable[object]) -> None:
    """Wait until one has ended, cancel the others, and raise its error."""
    tasks = [asyncio.ensure_future(work) for work in works]
    try:
        done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
    for task in done:
        task.result()
