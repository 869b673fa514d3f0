"""Turns the operations of a run's history into the requests that the model of harm judges."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from operator import attrgetter

from reports.judges.harm.baseline import Request
from reports.judges.metrics import is_good
from reports.rundir.history import REQUEST, UNANSWERED, Operation


def route_of(operation: Operation) -> str:
    """The route of an HTTP request, without its query; or else the kind of operation."""
    if operation.op == REQUEST:
        return operation.key.partition("?")[0]
    return operation.op


def request_of(operation: Operation, start_ns: int, redact: Callable[[str], str] = str) -> Request:
    """Its times are seconds of the run."""
    sent_s = (operation.intended_ns - start_ns) / 1e9
    took_s = (operation.answered_ns - operation.intended_ns) / 1e9
    if is_good(operation):
        return Request(sent_s, took_s, None)
    return Request(sent_s, took_s, redact(operation.error or UNANSWERED))


def requests_by_route(
    load: Iterable[Operation], start_ns: int, redact: Callable[[str], str] = str
) -> dict[str, list[Request]]:
    by_route: dict[str, list[Request]] = {}
    for operation in sorted(load, key=attrgetter("intended_ns")):
        by_route.setdefault(route_of(operation), []).append(request_of(operation, start_ns, redact))
    return by_route
