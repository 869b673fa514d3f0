"""Serves the canaries' Prometheus metrics at ``GET /metrics`` from a background thread."""

from __future__ import annotations

import socket
import threading
from collections.abc import Sequence
from ipaddress import ip_address
from typing import Any, Final
from urllib.parse import urlsplit

import uvicorn
from starlette.applications import Starlette
from starlette.requests import Request
from starlette.responses import PlainTextResponse, Response
from starlette.routing import Route

from blackstart._shared.prometheus import CONTENT_TYPE
from canaries.metrics.meter import Meter

PATH: Final = "/metrics"
END_S: Final = 5.0


def answer(meter: Meter) -> Response:
    """The HTTP response to a Prometheus scrape, with the meter's current metrics."""
    return Response(meter.text(), headers={"Content-Type": CONTENT_TYPE, "Cache-Control": "no-store"})


def names_loopback(host: str) -> bool:
    """Whether a ``Host`` header is localhost or a loopback address; this guards against DNS rebinding."""
    try:
        name = urlsplit(f"//{host}").hostname or ""
        return name == "localhost" or ip_address(name).is_loopback
    except ValueError:
        return False


def metrics_route(meter: Meter, listener: socket.socket) -> Route:
    only_here = ip_address(listener.getsockname()[0]).is_loopback

    async def metrics(request: Request) -> Response:
        if only_here and not names_loopback(request.headers.get("host", "")):
            return PlainTextResponse("Use 127.0.0.1 or localhost; --listen allows other hosts.\n", status_code=403)
        return answer(meter)

    return Route(PATH, metrics, methods=["GET"])


class BackgroundServer:
    """An HTTP server thread on a listening socket, until :meth:`close`. ``settings`` are uvicorn's."""

    def __init__(self, name: str, routes: Sequence[Route], listener: socket.socket, **settings: Any) -> None:
        config = uvicorn.Config(
            Starlette(routes=routes),
            log_level="error",
            access_log=False,
            lifespan="off",
            timeout_graceful_shutdown=1,
            server_header=False,
            **settings,
        )
        self._listener = listener
        self._server = uvicorn.Server(config)
        self._thread = threading.Thread(target=self._server.run, kwargs={"sockets": [listener]}, name=name, daemon=True)

    def start(self) -> None:
        """Start serving in a background thread."""
        self._thread.start()

    def close(self) -> None:
        """Stop the server, if it was started, and close its socket."""
        self._server.should_exit = True
        if self._thread.is_alive():
            self._thread.join(END_S)
        self._listener.close()
