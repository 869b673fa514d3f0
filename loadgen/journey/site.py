"""The one host that a journey talks to."""

from __future__ import annotations

import socket
from collections.abc import Callable, Mapping
from typing import NamedTuple
from urllib.parse import urljoin, urlsplit

from blackstart._shared.web.client import TooLong, exchange
from blackstart.client import DidNotHappen
from loadgen.custom.ports import connect_for, tls_for
from loadgen.custom.recorder import UNANSWERED, Orders, in_words
from loadgen.journey.answers import Answer

ADDRESS = "{address}"
BODY_BYTES_MAX = 64 << 20


class Failed(Exception):
    """A request did not get an answer that counts as its success. The text holds no secret."""


class NotSent(Failed, DidNotHappen):
    """There was no connection."""


class Refused(Failed):
    """The application has answered a read with an error of its own. Some do so for an item that does not exist."""


class NotLookedUp(Failed):
    """A write was acknowledged, but a later request for its id has failed. ``details`` has what is known of it."""

    def __init__(self, why: str, details: Mapping[str, object]) -> None:
        super().__init__(why)
        self.details = details


class Outgoing(NamedTuple):
    method: str
    url: str
    headers: Mapping[str, str]
    body: bytes | None = None


class Site:
    """The host of the orders. They are asked for each request, because a node's address may change."""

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
        parts = urlsplit(self.base())
        return f"{parts.scheme}://{parts.netloc}"

    def at_home(self, url: str, beside: str = "") -> str:
        """A URL from a response, on our host. Behind a proxy an application names another, which may be production."""
        try:
            parts = urlsplit(urljoin(beside or f"{self.base()}/", url))
        except ValueError:
            raise Failed("the response has a URL that is not valid") from None
        return f"{self.origin()}/{parts.path.lstrip('/')}?{parts.query}".removesuffix("?")

    def send(self, request: Outgoing) -> Answer:
        """One exchange. Raises :class:`Failed`."""
        orders = self._orders()

        def connect(host: str, port: int, timeout_s: float) -> socket.socket:
            try:
                return connect_for(orders)(host, port, timeout_s)
            except OSError as error:
                raise NotSent(in_words(error)) from None

        tls = tls_for(request.url, by_address=bool(orders.ports) or ADDRESS in orders.host)
        try:
            with exchange(**request._asdict(), timeout_s=orders.timeout_s, connect=connect, tls=tls) as response:
                text = response.decode(response.read(BODY_BYTES_MAX))
        except TimeoutError:
            raise Failed(UNANSWERED) from None
        except TooLong as error:
            raise Failed(f"{error}; read it in pages") from None
        except OSError as error:
            raise Failed(in_words(error)) from None
        if response.stays_compressed:
            raise Failed("the response is compressed, but not with gzip or deflate")
        return Answer(request.url, response.status, response.headers, text, response.headers.get("Location", ""))
