"""Performs the operations of the journey workload through a client, and records them."""

from __future__ import annotations

import json
import threading
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from random import Random
from typing import Any

import msgspec

from blackstart.client import Client, Invocation
from blackstart.workload import Completion
from loadgen.encoding import JsonEncoding
from loadgen.journey.answers import Item
from loadgen.journey.session import SessionLost
from loadgen.journey.site import Failed, NotLookedUp, Refused
from loadgen.recorder import OUTSIDE, Recorder
from loadgen.workloads.journey import Journeys, Terms, Written, values_in
from reports.judges.harm.work import overdue, work_route
from reports.rundir.clock import boot_ns, boot_s
from reports.rundir.history import CHANGE, JOURNEYS, REQUEST, HistoryWriter, Operation


class ValueLog:
    """Generates one process's unique values, and records the history of their writes and reads.

    Without a ``path`` it records nothing. Thread-safe.
    """

    def __init__(self, path: Path | None) -> None:
        self.workload = Journeys.of_this_process()
        self._encoding = JsonEncoding(self.workload)
        self._history = HistoryWriter(path, path.stem) if path else None
        self._random = Random()
        self._lock = threading.Lock()

    def new_value(self, *, control: bool = False) -> str:
        """A value to write, or a control: one that is never written."""
        with self._lock:
            return self.workload.next(self._random, read_only=control).key

    def begin_write(self, value: str, terms: Terms) -> int:
        return self._begin(Invocation("write", value, msgspec.to_builtins(terms)), boot_ns())

    def end_write(self, number: int, completion: Completion) -> None:
        self._end(number, "write", completion)

    def looked(self, function: str, value: str, began_ns: int, completion: Completion) -> None:
        """Record a read or a list that has ended. It changes nothing, so one that is never recorded does no harm."""
        self._end(self._begin(Invocation(function, value), began_ns), function, completion)

    def _begin(self, invocation: Invocation, began_ns: int) -> int:
        op, key, value, _ = self._encoding.request(invocation)
        with self._lock:
            return self._history.invoke(op, JOURNEYS, key, value, t_ns=began_ns) if self._history else 0

    def _end(self, number: int, function: str, completion: Completion) -> None:
        outcome, value, error = self._encoding.answer(Invocation(function, ""), completion)
        with self._lock:
            if self._history:
                self._history.complete(number, outcome, error=error, value=value)

    def close(self) -> None:
        with self._lock:
            if self._history:
                self._history.close()
            self._history = None


def writes_in(operations: Iterable[Operation]) -> list[Written]:
    """The writes that value logs have recorded."""
    writes = []
    known_terms: dict[str | None, Terms] = {}
    for operation in operations:
        if operation.table != JOURNEYS or operation.op != CHANGE:
            continue
        if operation.value not in known_terms:
            known_terms[operation.value] = msgspec.convert(json.loads(str(operation.value))[1], Terms)
        written = Written(operation.key, known_terms[operation.value], sent_s=operation.invoked_ns / 1e9)
        if operation.outcome == "ok":
            details = json.loads(operation.observed or "{}")
            written = written._replace(details=details, acknowledged_s=operation.ended_ns / 1e9)
        writes.append(written)
    return writes


class Visitor:
    """Performs and records the journey operations of one client.

    Each raises :class:`Failed`. ``requests`` gets them as load, for availability.
    """

    def __init__(self, client: Client, value_log: ValueLog, requests: Recorder | None = None) -> None:
        self.value_log = value_log
        self._client = client
        self._requests = requests

    def write(self, terms: Terms, due_ns: int | None = None, value: str = "") -> Written:
        """If the session has expired, it logs in again and writes a new value: the first may have been stored."""
        with self.as_load(terms.request, due_ns):
            try:
                return self.write_once(terms, value or self.value_log.new_value())
            except SessionLost:
                return self.write_once(terms, self.value_log.new_value())

    def write_once(self, terms: Terms, value: str) -> Written:
        """One attempt, which by itself counts as no load."""
        written = Written(value, terms, sent_s=boot_s())
        number = self.value_log.begin_write(written.value, terms)
        try:
            details = self._perform("write", written)
        except NotLookedUp as error:
            self.value_log.end_write(number, Completion("ok", error.details))
            raise
        except Failed as error:
            # Even after a refused connection, an earlier request of the write may have had its effect.
            self.value_log.end_write(number, Completion("unknown", error=str(error)))
            raise
        self.value_log.end_write(number, Completion("ok", details))
        return written._replace(details=details, acknowledged_s=boot_s())

    def read(self, written: Written, value: str = "") -> bool:
        """Whether the read for a write shows its value, or another ``value``."""
        value, began_ns = value or written.value, boot_ns()
        try:
            is_shown = self.look("read", written, value).get(value, 0) > 0
        except Failed as error:
            # For a value that nobody has written, an error is one way to say so.
            if value == written.value or not isinstance(error, Refused):
                self.value_log.looked("read", value, began_ns, Completion("fail", error=str(error)))
                raise
            is_shown = False
        self.value_log.looked("read", value, began_ns, Completion("ok", int(is_shown)))
        return is_shown

    def look(self, function: str, written: Written, value: str) -> Mapping[str, int]:
        """Read or list without a record in the value log. With an empty ``value``, a read goes through all pages."""
        with self.as_load(written.terms.read):
            counts: Mapping[str, int] = self.value_log.workload.perform(
                self._client, Invocation(function, value, written)
            )
        return counts

    def count_work(self, terms: Terms, began_ns: int, *, is_done: bool) -> None:
        """Record the end of a write's work in the background as a request, which has taken as long as its last read."""
        if self._requests is None:
            return
        number = self._requests.invoke(OUTSIDE, REQUEST, work_route(terms.request), due_ns=began_ns, sent_ns=began_ns)
        if is_done:
            self._requests.complete(number, "ok")
        else:
            self._requests.complete(number, "fail", error=overdue(terms.within_s))

    def look_up(self, written: Written) -> Written | None:
        """The write with the details that its finding requests give now; None if they do not show it."""
        details = self._perform("look-up", written)
        return None if details is None else written._replace(details=details)

    def items_with(self, written: Written) -> list[Item]:
        """The items of the list that show a write."""
        return [item for item in self._perform("items", written) if written.value in values_in(item.text)]

    def delete(self, written: Written) -> None:
        self._perform("delete", written)

    def without_load(self) -> Visitor:
        """A visitor with the same sessions, whose requests count as no load."""
        return Visitor(self._client, self.value_log)

    def _perform(self, function: str, written: Written) -> Any:
        return self.value_log.workload.perform(self._client, Invocation(function, written.value, written))

    @contextmanager
    def as_load(self, route: str, due_ns: int | None = None) -> Iterator[None]:
        """Record what the block does as one request."""
        if self._requests is None:
            yield
            return
        number = self._requests.invoke(OUTSIDE, REQUEST, route, due_ns=due_ns or boot_ns())
        try:
            yield
        except Failed as error:
            self._requests.complete(number, "unknown", error=str(error).removeprefix(f"{route}: "))
            raise
        self._requests.complete(number, "ok")
