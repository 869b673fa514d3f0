"""The names that frameworks and proxies give to their counters of requests, and to those counters' labels. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import Final, NamedTuple

from canaries.sources.api import plain
from canaries.sources.counters import Series
from canaries.sources.counts import RESULTS, Counts, Labels, Result, result_of_status
from canaries.sources.routes import Routes

# Of each list, the first label that a series has is taken.
STATUS: Final = (
    "http_response_status_code", "http_status_code", "status_code", "response_code", "http_status", "code", "status",
)  # fmt: skip
ROUTE: Final = ("http_route", "route", "handler", "uri", "path", "view")
SERVICE: Final = ("service_name", "destination_service_name", "exported_service", "service", "exported_job", "job")
ZONE: Final = ("az", "zone", "availability_zone", "cloud_availability_zone", "topology_kubernetes_io_zone")
OPERATION: Final = ("http_request_method", "http_method", "method", "operation")
OBSERVER: Final = {"istio_": "reporter", "caddy_": "handler"}
"""Metrics with these prefixes count a request once for each value of this label that it passes."""

_SUFFIXES: Final = ("_total", "_count", "_seconds_count", "_milliseconds_count", "")
_STATUS: Final = re.compile(r"0|[1-9](\d\d|xx)", re.ASCII)
_GAVE_UP: Final = 499


class Answer(NamedTuple):
    """How the requests of one series ended."""

    result: Result
    is_missing: bool = False
    route_exists: bool = True


NO_ANSWER: Final = Answer("server_error", is_missing=True)


def spellings(metric: str) -> list[str]:
    """The names under which Prometheus may have this metric's number of requests, the best first."""
    stem = metric.removesuffix("_bucket").removesuffix("_sum")
    suffixes = ("", "_total") if stem.endswith(("_total", "_count")) else _SUFFIXES
    # Prometheus 3 can keep OpenTelemetry's dots.
    return list(dict.fromkeys(name + suffix for name in (underscored(stem), stem) for suffix in suffixes))


def underscored(name: str) -> str:
    """One of OpenTelemetry's names, as Prometheus usually spells it."""
    return name.replace(".", "_")


def observer_label(metric: str) -> str | None:
    """The label for each of whose values this metric counts the same request again, if it has one."""
    return next((label for prefix, label in OBSERVER.items() if metric.startswith(prefix)), None)


def answer_of(labels: Mapping[str, str]) -> Answer | None:
    """How a series' requests ended; None if no label says so."""
    for name in STATUS:
        text = labels.get(name, "").lower()
        if _STATUS.fullmatch(text):
            return _answer_with(int(text.replace("x", "0")), is_class="x" in text)
    for result in RESULTS:
        if labels.get("outcome") == result:
            return Answer(result)
    return NO_ANSWER if labels.get("error_type") else None


def _answer_with(status: int, *, is_class: bool) -> Answer:
    if status in (0, _GAVE_UP):
        return NO_ANSWER
    may_be_not_found = status == 404 or (is_class and status == 400)
    return Answer(result_of_status(status), route_exists=not may_be_not_found)


def counts_of(gains: Iterable[tuple[Series, float]], routes: Routes, now_s: float) -> Counts:
    """Add up the requests that series have gained. Instances are not told apart."""
    counts = Counts()
    for series, gain in gains:
        labels = dict(series)
        # Where other series have a status, one without stands for requests that ended before they had one.
        answer = answer_of(labels) or NO_ANSWER
        route = _first(labels, ROUTE)
        if route:
            failing = answer.result == "server_error"
            route = routes.of_template(route, exists=answer.route_exists, now_s=now_s, failing=failing)
        own = Labels(
            service=_first(labels, SERVICE),
            table=_first(labels, ["table"]),
            az=_first(labels, ZONE),
            operation=_first(labels, OPERATION),
            route=route,
        )
        counts.add(own, answer.result, gain)
        if answer.is_missing:
            counts.unanswered += gain
    return counts


def _first(labels: Mapping[str, str], names: Iterable[str]) -> str:
    return next((plain(labels[name]) for name in names if labels.get(name)), "")
