"""Sends a journey's HTTP requests to the application's host, and defines the errors of requests that fail."""

from __future__ import annotations

import socket
from collections.abc import Callable, Container, Mapping
from typing import NamedTuple
from urllib.parse import urljoin, urlsplit

from blackstart._shared.web.client import TooLong, exchange
from blackstart._shared.web.tls import USUAL, Tls, UnusableFiles
from blackstart.client import DidNotHappen
from loadgen.journey.answers import Answer
from loadgen.ports import connect_for, tls_for
from loadgen.recorder import Orders, in_words
from reports.rundir.history import UNANSWERED

ADDRESS = "{address}"
BODY_BYTES_MAX = 64 << 20
UPGRADE_REQUIRED = 426
UNSUPPORTED = "journeys use HTTP/1.1, and support neither WebSocket, gRPC nor servers that speak only HTTP/2"


class Failed(Exception):
    """A request did not get an answer that counts as its success. The text holds no secret."""


class NotSent(Failed, DidNotHappen):
    """A request was not sent, because there was no connection."""


class Refused(Failed):
    """The application has answered a read with an error of its own. Some do so for an item that does not exist."""


class Denied(Refused):
    """A refusal that blames the request, with a status from 400 to 499. An expired link or token gets one, too."""


class NotLookedUp(Failed):
    """A write was acknowledged, but a later request for its id has failed. ``details`` has what is known of it."""

    def __init__(self, why: str, details: Mapping[str, object]) -> None:
        super().__init__(why)
        self.details = details


class Outgoing(NamedTuple):
    """An HTTP request that is ready to be sent."""

    method: str
    url: str
    headers: Mapping[str, str]
    body: bytes | None = None
    tls: Tls = USUAL


def origin_of(url: str) -> str:
    parts = urlsplit(url)
    return f"{parts.scheme}://{parts.netloc}".lower()


class Site:
    """Sends a journey's requests to the host that the driver's settings name.

    ``orders`` is asked for those settings at each request, because a node's address may change.
    """

    def __init__(self, orders: Callable[[], Orders]) -> None:
        self._orders = orders

    def base(self) -> str:
        """The URL that the journey's paths are added to. Raises :class:`NotSent`."""
        orders = self._orders()
        if ADDRESS not in orders.host:
            return orders.host.rstrip("/")
        first = orders.nodes[0]
        if not first.address:
            raise NotSent(f"{first.name} is off")
        return orders.host.replace(ADDRESS, first.address).rstrip("/")

    def origin(self) -> str:
        return origin_of(self.base())

    def at_home(self, url: str, beside: str = "", *, unless_on: Container[str] = ()) -> str:
        """A URL from a response, on our host. Behind a proxy an application names another, which may be production."""
        try:
            parts = urlsplit(urljoin(beside or f"{self.base()}/", url))
        except ValueError:
            raise Failed("the response has a URL that is not valid") from None
        named = origin_of(parts.geturl())
        origin = named if named in unless_on else self.origin()
        return f"{origin}/{parts.path.lstrip('/')}?{parts.query}".removesuffix("?")

    def send(self, request: Outgoing) -> Answer:
        """One exchange. Raises :class:`Failed`."""
        orders = self._orders()

        def connect(host: str, port: int, timeout_s: float) -> socket.socket:
            try:
                return connect_for(orders)(host, port, timeout_s)
            except OSError as error:
                raise NotSent(in_words(error)) from None

        is_node = ADDRESS in orders.host and origin_of(request.url) == self.origin()
        try:
            with exchange(
                request.url,
                timeout_s=orders.timeout_s,
                method=request.method,
                headers=request.headers,
                body=request.body,
                connect=connect,
                tls=tls_for(request.url, request.tls, by_address=bool(orders.ports) or is_node),
                server_name=request.tls.server_name,
            ) as response:
                text = response.decode(response.read(BODY_BYTES_MAX))
        except UnusableFiles as error:
            raise NotSent(f"tls: {error}") from None
        except TimeoutError:
            raise Failed(UNANSWERED) from None
        except TooLong as error:
            raise Failed(f"{error}; read it in pages") from None
        except OSError as error:
            raise Failed(in_words(error)) from None
        if response.status == UPGRADE_REQUIRED or response.headers.get_content_type().startswith("application/grpc"):
            raise Failed(f"HTTP {response.status}; {UNSUPPORTED}")
        if response.stays_compressed:
            raise Failed("the response is compressed, but not with gzip or deflate")
        location = response.headers.get("Location", "")
        return Answer(request.url, response.status, response.headers, text, location, response.chain)
