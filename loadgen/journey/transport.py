"""The interface through which journeys and URLs reach an application."""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from loadgen import urls
from loadgen.journey.site import Site
from loadgen.recorder import Orders


class Transport(NamedTuple):
    """A way to send HTTP requests to the nodes that a driver's orders name."""

    site: Callable[[Callable[[], Orders]], Site]
    """Makes what sends a journey's requests, and returns their whole answers."""
    reply_to: urls.Ask

    def error_at(self, url: str, orders: Orders) -> str | None:
        """Request a URL, without following redirects. Returns the error, if any."""
        return self.reply_to(url, orders).error


SOCKETS = Transport(Site, urls.reply_to)
