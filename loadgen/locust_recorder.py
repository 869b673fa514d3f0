"""A locustfile that is loaded alongside the user's and records every request reported to Locust.

Such requests give availability and latency. Only the writes that the locustfile declares are judged.

Locust reports a request only when it ends, so its two HTTP clients and boto3 are wrapped to see those that hang.
What a request's context has under ``evidence`` is stored with it, as JSON. On our database, its ``table`` says whose
alarm the request counts for.
"""

from __future__ import annotations

import functools
import json
import os
import re
import socket
import sys
from collections.abc import Callable
from http import HTTPStatus
from pathlib import Path
from typing import Any

import gevent
import gevent.socket
from locust import events
from locust.clients import HttpSession
from locust.contrib.fasthttp import FastHttpSession

from loadgen.journey.locust_writes import DeclaredWrites, is_reading
from loadgen.ports import confine
from loadgen.recorder import ORDERS_VARIABLE, OUTSIDE, Orders, Recorder, in_words, read_orders
from reports.rundir import locust
from reports.rundir.clock import boot_ns
from reports.rundir.history import REQUEST, UNANSWERED

NAME_CHARACTERS = 200
TICK_S = 0.1


class LocustRecorder:
    """Records Locust requests in a history."""

    def __init__(self, orders: Orders) -> None:
        self._recorder = Recorder(orders, "locust")
        self._timeout_ns = orders.timeout_s * 1e9
        self._late_is_failed = orders.late_is_failed
        self._is_on_our_database = orders.table == locust.TABLE
        self._pending: dict[object, tuple[str, int]] = {}
        """The name and the start of each request in progress."""

    def ended(self, request_type: str, name: str, response_time: float | None, **details: Any) -> None:
        took_ns = round((response_time or 0.0) * 1e6)
        error = None
        if details.get("exception"):
            error = in_words(details["exception"])
        elif self._late_is_failed and took_ns > self._timeout_ns:
            error = f"{UNANSWERED} within {self._timeout_ns / 1e9:g} s"
        context = details.get("context") or {}
        evidence = context.get("evidence")
        value = None if evidence is None else json.dumps(evidence, default=str)
        self._write(f"{request_type} {name}", boot_ns() - took_ns, error, value, context.get("table"), _status(details))

    def tracking(self, send: Callable[..., Any], name_of: Callable[..., str]) -> Callable[..., Any]:
        """Wrap the method with which a client sends, to track pending requests, so that hanging ones are recorded."""

        @functools.wraps(send)
        def request(client: Any, *args: Any, **options: Any) -> Any:
            if is_reading():
                return send(client, *args, **options)
            token = object()
            self._pending[token] = (name_of(*args, **options), boot_ns())
            try:
                return send(client, *args, **options)
            except gevent.GreenletExit:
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

    def _write(
        self, name: str, due_ns: int, error: str | None, value: str | None = None, about: object = None, status: int = 0
    ) -> None:
        table = ""
        if self._is_on_our_database:
            table = locust.table_for(str(about or "")[:NAME_CHARACTERS])
            self._recorder.count_status(table, status if error else HTTPStatus.OK.value)
        number = self._recorder.invoke(OUTSIDE, REQUEST, name[:NAME_CHARACTERS], value, due_ns=due_ns, table=table)
        self._recorder.complete(number, "unknown" if error else "ok", error=error, status=status)


def _status(details: dict[str, Any]) -> int:
    """The HTTP status of a request that failed with an error of boto3's; 0 for any other."""
    response = getattr(details.get("exception"), "response", None)
    if not isinstance(response, dict):
        return 0
    return int(response.get("ResponseMetadata", {}).get("HTTPStatusCode", 0))


def _http_name(method: str, url: str, *_: Any, **options: Any) -> str:
    path = re.sub(r"^\w+://[^/]*", "", str(url))  # the rest may contain a password
    return f"{method} {options.get('name') or path}"


def _sdk_name(operation_name: str, *_: Any, **__: Any) -> str:
    return operation_name


def record(environment: Any, **_: Any) -> None:
    orders = read_orders(Path(os.environ[ORDERS_VARIABLE]))
    recorder = LocustRecorder(orders)
    for client in (HttpSession, FastHttpSession):
        client.request = recorder.tracking(client.request, _http_name)  # type: ignore[method-assign]
    if botocore := sys.modules.get("botocore.client"):
        botocore.BaseClient._make_api_call = recorder.tracking(botocore.BaseClient._make_api_call, _sdk_name)
    events.request.add_listener(recorder.ended)  # type: ignore[no-untyped-call]
    events.quit.add_listener(recorder.quit)  # type: ignore[no-untyped-call]
    events.quit.add_listener(DeclaredWrites(orders, environment.host).close)  # type: ignore[no-untyped-call]
    gevent.spawn(recorder.tick)


if read_orders(_orders := Path(os.environ[ORDERS_VARIABLE])).ports:
    confine(_orders, socket, gevent.socket)
events.test_start.add_listener(record)  # type: ignore[no-untyped-call]
