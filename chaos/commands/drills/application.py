"""Offers a private copy's web application to the players of a drill, through a reverse proxy on loopback.

The application is told the address by which it knows itself, and its links are turned back. They would otherwise lead
to the facilitator's own project.
"""

from __future__ import annotations

import hmac
import socket
from collections.abc import Iterator
from contextlib import contextmanager
from urllib.parse import urlsplit

import uvicorn
from starlette.applications import Starlette
from starlette.concurrency import run_in_threadpool
from starlette.requests import Request
from starlette.responses import PlainTextResponse, RedirectResponse, Response
from starlette.routing import Route

from blackstart._shared.web.client import exchange
from canaries.metrics.server import names_loopback
from chaos.commands.drills.serving import served
from chaos.engine.environment import Application
from loadgen.ports import tls_for

ENTRANCE, COOKIE = "/.blackstart", "blackstart-drill"
METHODS = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"]
TIMEOUT_S = 60.0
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

    def _why_refused(self, request: Request) -> str:
        if self._public_url:
            # Also on loopback, since a tunnel may look like a local visitor.
            is_admitted = self._is_token(request.cookies.get(COOKIE, ""))
            return "" if is_admitted else "Follow the link on the players' page."
        is_proxied = any(name.startswith(OF_PROXIES) for name in request.headers)
        if is_proxied or not names_loopback(request.headers.get("host", "")):
            return "The application is offered only on this machine. --application-url offers it to others."
        return ""

    async def _forward(self, request: Request) -> Response:
        if why := self._why_refused(request):
            return _refusal(403, why)
        body = bytearray()
        async for chunk in request.stream():
            body += chunk
            if len(body) > BODY_BYTES_MAX:
                return _refusal(413, f"The request is longer than {BODY_BYTES_MAX >> 20} MiB.")
        try:
            return await run_in_threadpool(self._exchange, request, bytes(body))
        except TimeoutError:
            return _refusal(504, "The application does not answer.")
        except OSError:
            return _refusal(502, "The application cannot be reached.")

    def _exchange(self, request: Request, body: bytes) -> Response:
        inner, connect = self._application
        host = request.headers.get("host", "")
        outer = f"http://{host}" if names_loopback(host) and not self._public_url else self._public_url
        query = request.scope["query_string"].decode("latin-1")
        url = inner + request.scope["raw_path"].decode("latin-1") + (f"?{query}" if query else "")
        headers = {name: value.replace(outer, inner) for name, value in _passed_on(request)}
        tls = tls_for(inner, by_address=True)
        with exchange(
            url,
            timeout_s=TIMEOUT_S,
            method=request.method,
            headers=headers,
            body=body or None,
            connect=connect,
            tls=tls,
        ) as answer:
            content = answer.read(BODY_BYTES_MAX)
        if any(kind in answer.headers.get("Content-Type", "") for kind in TEXT_TYPES):
            content = content.replace(inner.encode(), outer.encode())
            content = content.replace(_in_json(inner), _in_json(outer))
        response = Response(content, answer.status)
        for name, value in answer.headers.items():
            if name.lower() not in OF_ONE_HOP:
                response.headers.append(name, value.replace(inner, outer))
        return response


def _passed_on(request: Request) -> Iterator[tuple[str, str]]:
    for name, value in request.headers.items():
        if name == "cookie":
            cookies = [cookie.strip() for cookie in value.split(";")]
            yield name, "; ".join(cookie for cookie in cookies if not cookie.startswith(f"{COOKIE}="))
        elif name == "referer":  # that of the players' page has their token
            yield name, urlsplit(value)._replace(query="").geturl()
        elif name not in OF_ONE_HOP and not name.startswith(OF_PROXIES):
            yield name, value


def _in_json(url: str) -> bytes:
    """As PHP writes it."""
    return url.replace("/", "\\/").encode()


def _refusal(status: int, text: str) -> Response:
    return PlainTextResponse(text + "\n", status)
