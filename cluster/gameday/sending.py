"""The loop for virtual time, which the simulated load and canaries and the explorer's clients share."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable

from blackstart._shared.web.responses import Response
from cluster.sim.client import NoAnswer, NoConnection
from loadgen.dynamodb.recording import Exchange

Send = Callable[[int, str, bytes], Awaitable[Response]]
"""``(endpoint, API operation, body)``. Raises :class:`NoConnection` or :class:`NoAnswer`."""


async def perform(exchange: Exchange, send: Send) -> None:
    """Make the attempts of one operation, as :func:`loadgen.dynamodb.client.perform` does in real time."""
    while True:
        try:
            response = await send(exchange.endpoint, exchange.api, exchange.body)
        except NoConnection as error:
            exchange.failed("fail", f"ConnectFailed: {error}")
        except NoAnswer as error:
            exchange.failed("unknown", str(error))
        else:
            exchange.answered(response.status, response.body)
        if exchange.is_over:
            return
        await asyncio.sleep(exchange.pause_s)
        exchange.retry()
