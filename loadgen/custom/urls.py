"""The process that requests the target file's ``load.urls`` in turn: ``python -m loadgen.custom.urls``.

Each request has a thread and a connection of its own, so that a route that hangs delays no other.
"""

from __future__ import annotations

import http.client
import itertools
import os
import signal
import socket
import ssl
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from urllib.parse import quote, urlsplit

from loadgen.custom.ports import destination, host_and_port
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
    parts, deadline = urlsplit(url), time.monotonic() + orders.timeout_s
    path = quote(f"{parts.path or '/'}?{parts.query}".removesuffix("?"), safe="%/?&=:;,+@!$'()*[]")
    try:
        with closing(http.client.HTTPConnection(*host_and_port(url))) as connection:
            connection.sock = socket.create_connection(destination(orders, *host_and_port(url)), orders.timeout_s)
            if parts.scheme == "https":
                # With ports, the peer is known by its address, and its certificate is usually self-signed.
                context = ssl._create_unverified_context() if orders.ports else ssl.create_default_context()
                connection.sock = context.wrap_socket(connection.sock, server_hostname=parts.hostname)
            connection.request("GET", path, headers={"Host": parts.netloc, "Accept": "*/*", "User-Agent": "blackstart"})
            with connection.getresponse() as response:
                while response.read1(1 << 16):
                    if time.monotonic() > deadline:
                        raise TimeoutError
                if response.length:
                    return "the response was cut short"
                return f"HTTP {response.status}" if response.status >= 400 else None
    except TimeoutError:
        return UNANSWERED
    except (OSError, ValueError, http.client.HTTPException) as error:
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
