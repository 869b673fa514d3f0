"""The process that requests the target file's ``load.urls`` in turn: ``python -m loadgen.custom.urls``.

Each request has a thread and a connection of its own, so that a route that hangs delays no other.
"""

from __future__ import annotations

import itertools
import math
import os
import socket
import ssl
import threading
from contextlib import closing, nullcontext
from pathlib import Path
from urllib.parse import urlsplit

from blackstart._shared.web.client import ExchangeFailed, exchange
from blackstart._shared.web.network import connect_tcp
from loadgen.arrivals import Arrivals, evenly
from loadgen.custom.loop import Lane, Loop, stop_on_sigterm
from loadgen.custom.ports import destination
from loadgen.custom.recorder import ORDERS_VARIABLE, OUTSIDE, UNANSWERED, Orders, Recorder, in_words, read_orders
from reports.phrases import distinct
from reports.rundir.clock import boot_ns
from reports.rundir.history import REQUEST

RATE_MAX = 300


def routes_of(urls: list[str]) -> dict[str, str]:
    """The URLs by their names in reports, which leave out the query: it may hold a token."""
    several = len({urlsplit(url).netloc for url in urls}) > 1
    routes: dict[str, str] = {}
    for url in urls:
        parts = urlsplit(url)
        host = parts.netloc if several else ""
        routes[distinct(f"GET {host}{parts.path or '/'}", routes)] = url
    return routes


def get(url: str, orders: Orders) -> str | None:
    """Request a URL, without following redirects. Returns the error, if any."""

    def connect(host: str, port: int, timeout_s: float) -> socket.socket:
        return connect_tcp(*destination(orders, host, port), timeout_s)

    tls = None
    if orders.ports and urlsplit(url).scheme == "https":
        # With ports, the peer is known by its address, and its certificate is usually self-signed.
        tls = ssl._create_unverified_context()
    try:
        with exchange(url, timeout_s=orders.timeout_s, connect=connect, tls=tls) as response:
            if not response.is_event_stream:
                for _ in response.pieces():
                    pass  # only an answer that arrives whole and in time is a success
            return f"HTTP {response.status}" if response.status >= 400 else None
    except TimeoutError:
        return UNANSWERED
    except ExchangeFailed as error:
        return str(error)
    except (OSError, ValueError) as error:
        return in_words(error)


def drive(path: Path, stopping: threading.Event) -> None:
    orders = read_orders(path)
    recorder = Recorder(orders, "urls")
    routes = itertools.cycle(list(routes_of(orders.urls).items()))
    turn = threading.Lock()

    def request(due_s: float, skipped: int) -> None:
        with turn:
            route, url = next(routes)
        number = recorder.invoke(OUTSIDE, REQUEST, route, due_ns=boot_ns())
        error = get(url, read_orders(path))
        recorder.complete(number, "unknown" if error else "ok", error=error)

    # Twice as many users as are busy when every request runs into its time limit, so that none is ever skipped.
    users_max = int(2 * orders.rate * orders.timeout_s) + 1
    lane = Lane(Arrivals(evenly(orders.rate), math.inf), lambda: nullcontext(request), 1, users_max)
    with closing(recorder):
        Loop([lane], recorder.began_s, stopping).run(recorder.flush)


if __name__ == "__main__":
    terminated = threading.Event()
    stop_on_sigterm(terminated)
    drive(Path(os.environ[ORDERS_VARIABLE]), terminated)
