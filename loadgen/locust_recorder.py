"""A locustfile that is loaded alongside the user's and records every request reported to Locust.

Such requests give availability and latency. Only the writes that the locustfile declares are judged.

Locust reports a request only when it ends, so its two HTTP clients are wrapped to see those that hang.
"""

from __future__ import annotations

import functools
import os
import re
import socket
from collections.abc import Callable
from pathlib import Path
from typing import Any

import gevent
import gevent.socket
from locust import events
from locust.clients import HttpSession
from locust.contrib.fasthttp import FastHttpSession

from loadgen.journey.locust_writes import DeclaredWrites, is_reading
from loadgen.ports import confine
from loadgen.recorder import ORDERS_VARIABLE, OUTSIDE, UNANSWERED, Orders, Recorder, in_words, read_orders
from reports.rundir.clock import boot_ns
from reports.rundir.history import REQUEST

NAME_CHARACTERS = 200
TICK_S = 0.1


class LocustRecorder:
    """Records Locust requests in a history. A request that ends after ``timeout_s`` keeps Locust's reported result."""

    def __init__(self, orders: Orders) -> None:
        self._recorder = Recorder(orders, "locust")
        self._timeout_ns = orders.timeout_s * 1e9
        self._pending: dict[object, tuple[str, int]] = {}
        """The name and the start of each request in progress."""

    def ended(self, request_type: str, name: str, response_time: float | None, exception: Any = None, **_: Any) -> None:
        due_ns = boot_ns() - round((response_time or 0.0) * 1e6)
        self._write(f"{request_type} {name}", due_ns, in_words(exception) if exception else None)

    def tracking(self, send: Callable[..., Any]) -> Callable[..., Any]:
        """Wrap the ``request`` method of an HTTP client to track pending requests, so hanging ones are recorded."""

        @functools.wraps(send)
        def request(session: Any, method: str, url: str, *args: Any, **options: Any) -> Any:
            if is_reading():
                return send(session, method, url, *args, **options)
            token = object()
            path = re.sub(r"^\w+://[^/]*", "", str(url))  # the rest may contain a password
            self._pending[token] = (f"{method} {options.get('name') or path}", boot_ns())
            try:
                return send(session, method, url, *args, **options)
            except BaseException:
                # Locust kills its users at the end. A request that was only just sent has not failed.
                if token in self._overdue():
                    self._write(*self._pending[token], UNANSWERED)
                raise
            finally:
                self._pending.pop(token, None)

        return request

    def quit(self, **_: Any) -> None:
        """At exit, record overdue requests as unanswered: Locust does not kill the greenlets that users spawned."""
        for token in self._overdue():
            self._write(*self._pending.pop(token), UNANSWERED)

    def tick(self) -> None:
        while True:
            self._recorder.flush(overdue=len(self._overdue()))
            gevent.sleep(TICK_S)

    def _overdue(self) -> list[object]:
        limit_ns = boot_ns() - self._timeout_ns
        return [token for token, (_, due_ns) in self._pending.items() if due_ns < limit_ns]

    def _write(self, name: str, due_ns: int, error: str | None) -> None:
        number = self._recorder.invoke(OUTSIDE, REQUEST, name[:NAME_CHARACTERS], due_ns=due_ns)
        self._recorder.complete(number, "unknown" if error else "ok", error=error)


def record(environment: Any, **_: Any) -> None:
    orders = read_orders(Path(os.environ[ORDERS_VARIABLE]))
    recorder = LocustRecorder(orders)
    for client in (HttpSession, FastHttpSession):
        client.request = recorder.tracking(client.request)  # type: ignore[method-assign]
    events.request.add_listener(recorder.ended)  # type: ignore[no-untyped-call]
    events.quit.add_listener(recorder.quit)  # type: ignore[no-untyped-call]
    events.quit.add_listener(DeclaredWrites(orders, environment.host).close)  # type: ignore[no-untyped-call]
    gevent.spawn(recorder.tick)


if read_orders(_orders := Path(os.environ[ORDERS_VARIABLE])).ports:
    confine(_orders, socket, gevent.socket)
events.test_start.add_listener(record)  # type: ignore[no-untyped-call]
