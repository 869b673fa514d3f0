"""The process that requests the target file's ``load.urls`` in turn: ``python -m loadgen.custom.urls``.

Each request has a thread and a connection of its own, so that a route that hangs delays no other.
"""

from __future__ import annotations

import itertools
import math
import os
import threading
from contextlib import closing, nullcontext
from pathlib import Path
from urllib.parse import urlsplit

from blackstart._shared.web.client import ExchangeFailed, exchange
from loadgen.arrivals import Arrivals, evenly
from loadgen.custom.loop import Lane, Loop, stop_on_sigterm
from loadgen.custom.ports import connect_for, tls_for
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
    tls = tls_for(url, by_address=bool(orders.ports))
    try:
        with exchange(url, timeout_s=orders.timeout_s, connect=connect_for(orders), tls=tls) as response:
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


def lane_of(path: Path, recorder: Recorder, rate: float) -> Lane:
    """The requests for the URLs of the orders at ``path``."""
    orders = read_orders(path)
    routes = itertools.cycle(list(routes_of(orders.urls).items()))
    turn = threading.Lock()

    def request(due_s: float, skipped: int) -> None:
        with turn:
            route, url = next(routes)
        number = recorder.invoke(OUTSIDE, REQUEST, route, due_ns=boot_ns())
        error = get(url, read_orders(path))
        recorder.complete(number, "unknown" if error else "ok", error=error)

    # Twice as many users as are busy when every request runs into its time limit, so that none is ever skipped.
    users_max = int(2 * rate * orders.timeout_s) + 1
    return Lane(Arrivals(evenly(rate), math.inf), lambda: nullcontext(request), 1, users_max)


def drive(path: Path, stopping: threading.Event) -> None:
    orders = read_orders(path)
    with closing(Recorder(orders, "urls")) as recorder:
        Loop([lane_of(path, recorder, orders.rate)], recorder.began_s, stopping).run(recorder.flush)


if __name__ == "__main__":
    terminated = threading.Event()
    stop_on_sigterm(terminated)
    drive(Path(os.environ[ORDERS_VARIABLE]), terminated)
