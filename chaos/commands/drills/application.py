"""Offers a private copy's web application to the players of a drill, through a reverse proxy on loopback.

The application is told the address by which it knows itself, and its links are turned back. They would otherwise lead
to the facilitator's own project.
"""

from __future__ import annotations

import asyncio
import hmac
import socket
from collections.abc import Generator, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from urllib.parse import urlsplit

import uvicorn
from starlette.applications import Starlette
from starlette.datastructures import Headers
from starlette.requests import HTTPConnection, Request
from starlette.responses import PlainTextResponse, RedirectResponse, Response
from starlette.routing import Route
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from blackstart._shared.web.client import exchange
from canaries.metrics.server import names_loopback
from chaos.commands.drills.links import Links
from chaos.commands.drills.relay import Head, Peer, first_of, protocol_for, relay
from chaos.commands.drills.serving import served
from chaos.engine.environment import Application
from loadgen.ports import host_and_port, tls_for

ENTRANCE, COOKIE = "/.blackstart", "blackstart-drill"
METHODS = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"]
CONNECT_S = 10.0
TIMEOUT_S = 60.0
"""For the beginning of an answer."""
STREAM_S = 24 * 3600.0
"""For its end. A stream of events lasts as long as the player's page is open."""
BODY_BYTES_MAX = 64 << 20
OF_ONE_HOP = {
    "accept-encoding", "connection", "content-encoding", "content-length", "host", "keep-alive", "te",
    "transfer-encoding", "upgrade",
}  # fmt: skip
OF_PROXIES = ("forwarded", "x-forwarded-", "x-real-ip")
TEXT_TYPES = ("text/", "json", "javascript", "xml")


class ApplicationProxy:
    """The players' way to the application. With a ``public_url``, every request needs their ``token``."""

    def __init__(self, application: Application, listener: socket.socket, public_url: str, token: str) -> None:
        self._application = application
        self._listener = listener
        self._public_url = public_url
        self._token = token
        self.port: int = listener.getsockname()[1]

    @property
    def url(self) -> str:
        if self._public_url:
            return f"{self._public_url}{ENTRANCE}?token={self._token}"
        return f"http://localhost:{self.port}/"

    @contextmanager
    def served(self) -> Iterator[None]:
        routes = [Route(ENTRANCE, self._enter), Route("/{path:path}", self._forward, methods=METHODS)]
        config = uvicorn.Config(
            Starlette(routes=routes),
            ws=protocol_for(self._serve_websocket),
            log_level="critical",
            access_log=False,
            timeout_graceful_shutdown=1,
            server_header=False,
            date_header=False,
        )
        with served(uvicorn.Server(config), self._listener, "application"):
            yield

    def _is_token(self, offered: str) -> bool:
        return hmac.compare_digest(offered.encode(), self._token.encode())

    async def _enter(self, request: Request) -> Response:
        """Move the token into a cookie, where neither the application nor its scripts see it."""
        if not self._is_token(request.query_params.get("token", "")):
            return _refusal(403, "The token is missing or wrong: follow the link on the players' page.")
        response = RedirectResponse("/", 303, {"Referrer-Policy": "no-referrer"})
        response.set_cookie(COOKIE, self._token, httponly=True, secure=self._public_url.startswith("https:"))
        return response

    def _why_refused(self, request: HTTPConnection) -> str:
        if self._public_url:
            # Also on loopback, since a tunnel may look like a local visitor.
            is_admitted = self._is_token(request.cookies.get(COOKIE, ""))
            return "" if is_admitted else "Follow the link on the players' page."
        is_proxied = any(name.startswith(OF_PROXIES) for name in request.headers)
        if is_proxied or not names_loopback(request.headers.get("host", "")):
            return "The application is offered only on this machine. --application-url offers it to others."
        return ""

    def _outer(self, request: HTTPConnection) -> str:
        """The origin under which a player sees the application."""
        return self._public_url or f"http://{request.headers['host']}"

    def _headers_for(self, request: HTTPConnection) -> dict[str, str]:
        outer, inner = self._outer(request), self._application.origin
        return {name: value.replace(outer, inner) for name, value in _passed_on(request)}

    def _links_for(self, request: HTTPConnection) -> Links:
        return Links(self._application.origin, self._outer(request))

    def _connect(self) -> socket.socket:
        origin, connect = self._application
        return connect(*host_and_port(origin), CONNECT_S)

    # Requests.

    async def _forward(self, request: Request) -> ASGIApp:
        if why := self._why_refused(request):
            return _refusal(403, why)
        body = bytearray()
        async for chunk in request.stream():
            body += chunk
            if len(body) > BODY_BYTES_MAX:
                return _refusal(413, f"The request is longer than {BODY_BYTES_MAX >> 20} MiB.")

        async def answer(_: Scope, player_leaves: Receive, send: Send) -> None:
            await first_of(self._answer(request, bytes(body), send), player_leaves())

        return answer

    async def _answer(self, request: Request, body: bytes, send: Send) -> None:
        """An error in the middle of the body is raised, which ends the connection so that the player notices."""
        with ExitStack() as stack:
            # A thread of its own, since open streams would use up any pool.
            thread = ThreadPoolExecutor(1, "application")
            stack.callback(thread.shutdown, wait=False)
            in_thread = partial(asyncio.get_running_loop().run_in_executor, thread)
            try:
                connection = stack.enter_context(await in_thread(self._connect))
                messages = self._exchange(request, body, connection.dup())
                stack.callback(thread.submit, messages.close)
                stack.callback(_hang_up, connection)
                message = await asyncio.wait_for(in_thread(next, messages, None), TIMEOUT_S)
            except OSError as error:
                await _bad_gateway(error)(request.scope, request.receive, send)
                return
            while message is not None:
                await send(message)
                message = await in_thread(next, messages, None)

    def _exchange(self, request: Request, body: bytes, connection: socket.socket) -> Generator[Message]:
        inner, links = self._application.origin, self._links_for(request)
        query = request.scope["query_string"].decode("latin-1")
        url = inner + request.scope["raw_path"].decode("latin-1") + (f"?{query}" if query else "")
        with (
            connection,
            exchange(
                url,
                timeout_s=STREAM_S,
                method=request.method,
                headers=self._headers_for(request),
                body=body or None,
                connect=lambda *_: connection,
                tls=tls_for(inner, by_address=True),
            ) as answer,
        ):
            is_text = any(kind in answer.headers.get("Content-Type", "") for kind in TEXT_TYPES)
            is_encoded = "Content-Encoding" in answer.headers or "Transfer-Encoding" in answer.headers
            left_out = OF_ONE_HOP if is_text or is_encoded else OF_ONE_HOP - {"content-length"}
            headers = [
                (name.lower().encode("latin-1"), links.in_text(value.encode("latin-1")))
                for name, value in answer.headers.items()
                if name.lower() not in left_out
            ]
            yield {"type": "http.response.start", "status": answer.status, "headers": headers}
            for piece in links.in_body(answer.pieces()) if is_text else answer.pieces():
                yield {"type": "http.response.body", "body": piece, "more_body": True}
        yield {"type": "http.response.body"}

    # WebSockets.

    async def _serve_websocket(self, player: Peer) -> None:
        asked = await player.read_head()
        request = HTTPConnection(
            {"type": "websocket", "headers": [(name.lower(), value) for name, value in asked.fields]}
        )
        if why := self._why_refused(request):
            player.refuse(_refusal(403, why))
            return
        own = {"host": urlsplit(self._application.origin).netloc, "connection": "Upgrade", "upgrade": "websocket"}
        headers = Headers(own | self._headers_for(request))
        with ExitStack() as stack:
            try:
                async with asyncio.timeout(TIMEOUT_S):
                    application = await self._open_streams()
                    stack.callback(application.writer.close)
                    application.writer.write(bytes(Head(asked.first_line, headers.raw)))
                    answer = await application.read_head()
            except OSError as error:
                player.refuse(_bad_gateway(error))
                return
            links = self._links_for(request)
            fields = [(name, links.in_text(value)) for name, value in answer.fields]
            await relay(Head(answer.first_line, fields), application, player)

    async def _open_streams(self) -> Peer:
        origin = self._application.origin
        tls = tls_for(origin, by_address=True)
        name = None if tls is None else urlsplit(origin).hostname
        connection = await asyncio.to_thread(self._connect)
        return Peer(*await asyncio.open_connection(sock=connection, ssl=tls, server_hostname=name))


def _passed_on(request: HTTPConnection) -> Iterator[tuple[str, str]]:
    for name, value in request.headers.items():
        if name == "cookie":
            cookies = [cookie.strip() for cookie in value.split(";")]
            yield name, "; ".join(cookie for cookie in cookies if not cookie.startswith(f"{COOKIE}="))
        elif name == "referer":  # that of the players' page has their token
            yield name, urlsplit(value)._replace(query="").geturl()
        elif name not in OF_ONE_HOP and not name.startswith(OF_PROXIES):
            yield name, value


def _hang_up(connection: socket.socket) -> None:
    """Unlike closing, this wakes the thread that reads from a duplicate."""
    with suppress(OSError):  # the application was first
        connection.shutdown(socket.SHUT_RDWR)


def _bad_gateway(error: OSError) -> Response:
    if isinstance(error, TimeoutError):
        return _refusal(504, "The application does not answer.")
    return _refusal(502, "The application cannot be reached.")


def _refusal(status: int, text: str) -> Response:
    return PlainTextResponse(text + "\n", status)
