"""Counts requests by result, as DynamoDB's service level agreement does, to compute availability. Pure.

Only server errors cost availability: a client error or a throttle is an answer. We are stricter than AWS in two ways.
A request with no answer, or a wrong one, is a server error; and a window without requests has no availability.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Final, Literal, NamedTuple, get_args

from reports.rundir.history import THROTTLES

Result = Literal["ok", "client_error", "throttled", "server_error"]
RESULTS: Final[tuple[Result, ...]] = get_args(Result)
REFUSALS: Final[tuple[Result, ...]] = ("client_error", "throttled")
CANARIES: Final = "canaries"
"""The source that is always there."""
LABELS_MAX: Final = 500
"""Combinations of labels that one window of a source tells apart."""


class Labels(NamedTuple):
    """The labels by which request counts are grouped; a label that the source lacks is empty."""

    service: str = ""
    table: str = ""
    az: str = ""
    endpoint: str = ""
    operation: str = ""


OTHERS: Final = Labels(*["others"] * len(Labels._fields))


@dataclass(slots=True)
class Requests:
    """Request counts by result. Prometheus extrapolates, so these need not be whole numbers."""

    ok: float = 0
    client_error: float = 0
    throttled: float = 0
    server_error: float = 0

    @property
    def total(self) -> float:
        return self.ok + self.client_error + self.throttled + self.server_error

    @property
    def availability(self) -> float | None:
        """The fraction of requests without a server error; None without requests."""
        return 1 - self.server_error / self.total if self.total else None


class Counts(dict[Labels, Requests]):
    """One data source's request counts in one window, by labels."""

    labels_max: float = LABELS_MAX

    def add(self, labels: Labels, result: Result, count: float = 1) -> None:
        """Add requests to the count for their labels, or for :data:`OTHERS` beyond ``labels_max`` label sets."""
        if count:
            has_room = labels in self or len(self) < self.labels_max
            requests = self.setdefault(labels if has_room else OTHERS, Requests())
            setattr(requests, result, getattr(requests, result) + count)


class SourceReading(NamedTuple):
    """A data source's request counts for the window that ended at ``end`` (Unix seconds), or why it has none."""

    source: str
    end: float
    window_s: float
    counts: Counts
    problem: str = ""

    @property
    def requests(self) -> Requests:
        return together(self.counts.values())


class Span(NamedTuple):
    """A window's start and end on the boot clock, and its end in Unix seconds."""

    begin_s: float
    end_s: float
    end_wall: float

    @property
    def length_s(self) -> float:
        return round(self.end_s - self.begin_s, 3)

    def reading(self, source: str, counts: Counts, problem: str = "") -> SourceReading:
        """Build a source's reading for this window from its request counts or its error."""
        return SourceReading(source, self.end_wall, self.length_s, counts, problem)


class UnreadableSource(Exception):
    """A data source could not be read. The message is worded to follow the source's name, and holds no secret."""


def together(parts: Iterable[Requests]) -> Requests:
    parts = list(parts)
    return Requests(*(sum(getattr(part, result) for part in parts) for result in RESULTS))


def result_of(outcome: str, status: int, error: str | None) -> Result:
    """Classify a probe or a history's operation as ok, throttled, client error or server error."""
    if outcome == "ok":
        return "ok"
    if outcome == "wrong" or not 400 <= status < 500:
        return "server_error"
    return "throttled" if status == 429 or error in THROTTLES else "client_error"
