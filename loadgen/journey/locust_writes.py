"""Records and reads back the writes that a locustfile declares with :mod:`blackstart.locust`.

As a program it does their final reads: ``python -m loadgen.journey.locust_writes LOCUSTFILE PATIENCE``.
"""

from __future__ import annotations

import locust  # isort: skip  # first, because it patches the standard library for gevent

import os
import socket
import sys
import threading
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

import gevent.socket
from locust.env import Environment
from locust.util.load_locustfile import load_locustfile

import blackstart.locust
from blackstart.client import Client, Invocation
from blackstart.locust import Declaration, Write
from blackstart.workload import Completion
from loadgen.journey.client import ABSENT
from loadgen.journey.driver import sweep, value_log_of
from loadgen.journey.read_back import ReadBack
from loadgen.journey.site import Failed, Site
from loadgen.journey.visitor import Visitor
from loadgen.ports import confine
from loadgen.recorder import ORDERS_VARIABLE, Orders, in_words, read_orders
from loadgen.workloads.journey import Terms, Written
from reports.rundir.clock import boot_s
from reports.rundir.history import UNANSWERED

_reading = threading.local()


class LocustClient(Client):
    """A client that reads a locustfile's declared writes back, through Locust users of its own.

    They have their own environment, so their requests are no load.
    """

    functions = ("read", "list")

    def __init__(self, classes: dict[str, type[locust.User]], host: str | None, timeout_s: float) -> None:
        self._classes = classes
        self._host = host
        self._timeout_s = timeout_s
        self._environment = Environment(host=host)
        self._environment.events.request.add_listener(self._note_request)  # type: ignore[no-untyped-call]
        self._users: dict[str, locust.User] = {}
        self._trouble = ""

    def invoke(self, operation: Invocation) -> Counter[str]:
        if operation.function not in self.functions:
            raise Failed("only the locustfile's tasks write")
        written: Written = operation.value
        self._trouble = ""
        _reading.active = True
        try:
            with gevent.Timeout(self._timeout_s, Failed(UNANSWERED)):
                copies = self._look(operation.function, operation.key, written)
            # Locust's clients raise nothing, so an error page looks like a page without the value.
            if self._trouble and not copies:
                raise Failed(self._trouble)
        except Exception as error:
            self._users.pop(written.terms.source, None)  # its session may be lost
            raise error if isinstance(error, Failed) else Failed(in_words(error)) from None
        finally:
            _reading.active = False
        return +Counter({operation.key: copies})

    def _look(self, function: str, value: str, written: Written) -> int:
        user = self._user(written.terms.source)
        if function == "list":
            return int(getattr(user, written.terms.counter)(value))
        result = getattr(user, written.terms.read)(value, **written.details)
        if isinstance(result, bool):
            return int(result)
        if not hasattr(result, "status_code"):
            raise Failed(f"{written.terms.read}() must return a response, True or False")
        return int(result.status_code not in ABSENT and value in (result.text or "").lower())

    def _user(self, source: str) -> locust.User:
        if source not in self._users:
            kind = self._classes[source.partition(".")[0]]
            kind.host = self._host or kind.host
            user = kind(self._environment)
            user.on_start()
            self._trouble = ""  # a login may well meet a 401 on its way
            self._users[source] = user
        return self._users[source]

    def _note_request(self, response: Any = None, exception: Any = None, **_: Any) -> None:
        if exception and getattr(response, "status_code", None) not in ABSENT:
            self._trouble = in_words(exception)


def is_reading() -> bool:
    """Whether the current greenlet is reading a write back."""
    return getattr(_reading, "active", False)


class DeclaredWrites:
    """Records and reads back the writes that a running locustfile declares, until it is closed."""

    def __init__(self, orders: Orders, host: str | None) -> None:
        self._classes: dict[str, type[locust.User]] = {}
        self._read_back = ReadBack(orders.unread_share, orders.seed)
        self._closing = ExitStack()
        self._value_log = value_log_of(orders, "journeys")
        self._closing.callback(self._value_log.close)

        def new_visitor() -> Visitor:
            return Visitor(LocustClient(self._classes, host, orders.timeout_s), self._value_log)

        self._closing.enter_context(self._read_back.serving(new_visitor))
        blackstart.locust.recording = self._recording

    @contextmanager
    def _recording(self, declaration: Declaration) -> Iterator[Write]:
        self._classes[declaration.user.__name__] = declaration.user
        terms = Terms(
            source=f"{declaration.user.__name__}.{declaration.read}",
            request=declaration.request,
            read=declaration.read,
            within_s=declaration.within_s,
            listed=bool(declaration.counter),
            counter=declaration.counter,
        )
        value = self._value_log.new_value()
        unanswered = [self._value_log.begin_write(value, terms)]

        def acknowledged(details: dict[str, Any]) -> None:
            if unanswered:
                self._value_log.end_write(unanswered.pop(), Completion("ok", details))
                written = Written(value, terms, details, boot_s())
                if self._read_back.chooses(written):
                    self._read_back.add(written)

        try:
            yield Write(value, acknowledged)
        finally:
            if unanswered:
                self._value_log.end_write(unanswered.pop(), Completion("unknown"))

    def close(self, **_: Any) -> None:
        self._closing.close()


def main(locustfile: str, patience_s: str) -> None:
    path = Path(os.environ[ORDERS_VARIABLE])
    orders = read_orders(path)
    if orders.ports:
        confine(path, socket, gevent.socket)
    *_, classes, _ = load_locustfile(locustfile)
    host = Site(lambda: orders).base() or None
    sweep(path, lambda value_log: Visitor(LocustClient(classes, host, orders.timeout_s), value_log), float(patience_s))


if __name__ == "__main__":
    main(*sys.argv[1:])
