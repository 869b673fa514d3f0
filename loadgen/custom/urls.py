"""The process that requests the target file's ``load.urls`` in turn: ``python -m loadgen.custom.urls``.

Each request has a thread and a connection of its own, so that a route that hangs delays no other.
"""

from __future__ import annotations

import itertools
import os
import signal
import socket
import ssl
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.parse import urlsplit

from blackstart._shared.web.client import ExchangeFailed, exchange
from blackstart._shared.web.network import connect_tcp
from loadgen.custom.ports import destination
from loadgen.custom.recorder import ORDERS_VARIABLE, OUTSIDE, UNANSWERED, Orders, Recorder, in_words, read_orders
from reports.phrases import distinct
from reports.rundir.clock import boot_ns, boot_s
from reports.rundir.history import REQUEST

RATE_MAX = 300


def routes_of(urls: list[str]) -> dict[str, str]:
    """The URLs by their names in reports, which leave out the query: it may hold a token."""
    several = len({urlsplit(url).netloc for url in urls}) > 1
    routes: dict[str, str] = {}
    for url in urls:
        parts = urlsplit(url)
        routes[distinct(f"GET {parts.netloc * several}{parts.path or '/'}", routes)] = url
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

    def request(route: str, url: str) -> None:
        number = recorder.invoke(OUTSIDE, REQUEST, route, due_ns=boot_ns())
        error = get(url, read_orders(path))
        recorder.complete(number, "unknown" if error else "ok", error=error)

    with ThreadPoolExecutor(int(2 * orders.rate * orders.timeout_s) + 1) as pool:
        for sent, (route, url) in enumerate(itertools.cycle(routes_of(orders.urls).items())):
            if stopping.wait(max(0.0, recorder.began_s + sent / orders.rate - boot_s())):
                break
            pool.submit(request, route, url)
            recorder.flush()
    recorder.close()


if __name__ == "__main__":
    terminated = threading.Event()
    # Not set in the handler itself, which could interrupt wait() while that holds the event's lock.
    signal.signal(signal.SIGTERM, lambda *_: threading.Thread(target=terminated.set).start())
    drive(Path(os.environ[ORDERS_VARIABLE]), terminated)
