"""Many connections in one pair of pipes, since a ``docker exec`` for each would take too long. Standard library only.

Both ends are a :class:`Tunnel`; the far one is this module as a program. Only the near one opens connections. One that
hangs, as it does to a node without power, holds up no other: what arrives for it is queued, which is bounded because
all that we carry waits for answers.
"""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import struct
import sys
from collections.abc import Awaitable, Callable

HEADER = struct.Struct("<IBI")
"""Connection, kind, length."""
OPEN, DATA, RESET = range(3)
"""``OPEN`` carries ``host:port`` or the path of a socket. Empty ``DATA`` ends one direction."""
CHUNK = 1 << 16
CONNECT_TIMEOUT_S = 5.0

Streams = tuple[asyncio.StreamReader, asyncio.StreamWriter]


class Tunnel:
    """One end of a connection multiplexer over two pipes. With ``connect``, the other end may open connections."""

    def __init__(self, pipes: Streams, connect: Callable[[str], Awaitable[Streams]] | None = None) -> None:
        self._reader, self._writer = pipes
        self._connect = connect
        self._numbers = itertools.count()
        self._arrived: dict[int, asyncio.Queue[bytes | None]] = {}
        """None stands for a reset."""

    async def run(self) -> None:
        """Dispatch incoming frames until the tunnel's pipes close, then end every connection."""
        async with asyncio.TaskGroup() as opened:
            with contextlib.suppress(asyncio.IncompleteReadError, OSError):
                while True:
                    number, kind, length = HEADER.unpack(await self._reader.readexactly(HEADER.size))
                    data = await self._reader.readexactly(length)
                    if kind == OPEN and self._connect is not None:
                        self._arrived[number] = asyncio.Queue()
                        opened.create_task(self._open(number, self._connect(data.decode())))
                    elif number in self._arrived:
                        self._arrived[number].put_nowait(data if kind == DATA else None)
            self._writer.close()
            for queue in self._arrived.values():
                queue.put_nowait(None)

    async def carry(self, target: str, streams: Streams) -> None:
        """Forward a local connection through the tunnel to ``target`` at the other end."""
        if self._writer.is_closing():
            streams[1].transport.abort()
            return
        number = next(self._numbers)
        self._arrived[number] = asyncio.Queue()
        self._send(number, OPEN, target.encode())
        await self._join(number, *streams)

    async def _open(self, number: int, connecting: Awaitable[Streams]) -> None:
        try:
            streams = await asyncio.wait_for(connecting, CONNECT_TIMEOUT_S)
        except OSError:
            del self._arrived[number]
            self._send(number, RESET)
        else:
            await self._join(number, *streams)

    async def _join(self, number: int, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            async with asyncio.TaskGroup() as both:
                sending = both.create_task(self._pass_on(number, reader))
                await self._deliver(self._arrived[number], writer, sending)
        except* OSError:
            self._send(number, RESET)
        finally:
            del self._arrived[number]
            writer.close()

    async def _pass_on(self, number: int, reader: asyncio.StreamReader) -> None:
        while data := await reader.read(CHUNK):
            self._send(number, DATA, data)
            await self._writer.drain()
        self._send(number, DATA)

    async def _deliver(
        self, arrived: asyncio.Queue[bytes | None], writer: asyncio.StreamWriter, sending: asyncio.Task[None]
    ) -> None:
        while data := await arrived.get():
            writer.write(data)
            await writer.drain()
        if data is not None:
            writer.write_eof()
            sending.add_done_callback(lambda _: arrived.put_nowait(None))
            await arrived.get()  # the end of the other direction, or a reset
        sending.cancel()

    def _send(self, number: int, kind: int, data: bytes = b"") -> None:
        if not self._writer.is_closing():
            self._writer.write(HEADER.pack(number, kind, len(data)) + data)


async def connect(target: str) -> Streams:
    if target.startswith("/"):
        return await asyncio.open_unix_connection(target)
    host, _, port = target.rpartition(":")
    return await asyncio.open_connection(host, port)


async def main() -> None:
    loop, reader = asyncio.get_running_loop(), asyncio.StreamReader()
    await loop.connect_read_pipe(lambda: asyncio.StreamReaderProtocol(reader), sys.stdin)
    transport, protocol = await loop.connect_write_pipe(asyncio.streams.FlowControlMixin, sys.stdout)
    await Tunnel((reader, asyncio.StreamWriter(transport, protocol, None, loop)), connect).run()


if __name__ == "__main__":
    asyncio.run(main())
