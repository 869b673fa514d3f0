"""A game day's load as a source of the alarms: what its customers see, by table and zone.

It reads the load's statistics of each second, which cost the same at any rate. Pure; the caller supplies the time.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from canaries.alarms.board import AlarmBoard
from canaries.alarms.events import alarm_of
from canaries.model.counts import Counts, Labels, SourceReading, Span, result_of_status
from reports.judges.customers import SOURCE, lack_of_requests
from reports.rundir import locust
from reports.rundir.events import Emit
from reports.rundir.vocabulary.alarms import CanariesEnd, CustomersSeen

if TYPE_CHECKING:
    from chaos.engine.system import Line

PATIENCE_S: Final = 10.0
"""For how long a span waits for the statistics of a driver that is behind."""


@dataclass(slots=True)
class _Driver:
    """The statistics of one driver, which another thread appends to, and how many of them were counted."""

    az: str
    lines: Sequence[Line]
    counted: int = 0

    def has_passed(self, end_s: float) -> bool:
        """Whether its next second will belong to a later span."""
        return _middle_s(self.lines[-1]) + 1 >= end_s

    def take(self, end_s: float) -> Iterator[Line]:
        while self.counted < len(self.lines) and _middle_s(self.lines[self.counted]) < end_s:
            self.counted += 1
            yield self.lines[self.counted - 1]


class Customers:
    """Gives a board the load's requests in spans of about a second, and writes what follows to the timeline."""

    def __init__(self, emit: Emit) -> None:
        self._emit = emit
        self._drivers: list[_Driver] = []
        self._spans = 0
        self._until_s = 0.0
        self._windows: Counter[str] = Counter()
        """By table, the windows in which it had requests."""
        self._newest_window: dict[str, int] = {}
        self._problem = ""
        self._complaints: dict[str, str] = {}

    @property
    def has_load(self) -> bool:
        return bool(self._drivers)

    def follow(self, lines: Mapping[str, Sequence[Line]]) -> None:
        """Count a load's statistics, by zone, as they grow."""
        self._drivers += [_Driver(az, own) for az, own in lines.items()]

    def look(self, board: AlarmBoard, now_s: float) -> None:
        """Judge the spans whose statistics are complete."""
        if not self.has_load:
            return
        spans_a_window = math.ceil(board.sources.window_s)
        length_s = board.sources.window_s / spans_a_window
        while self._is_complete(end_s := board.windows.begin_s + (self._spans + 1) * length_s, now_s):
            reading = self._read(Span(end_s - length_s, end_s, end_wall=0.0))
            self._note_tables(reading.counts, self._spans // spans_a_window)
            self._spans, self._until_s, self._problem = self._spans + 1, end_s, reading.problem
            self._judge(board, reading)

    def has_data_for(self, alarm: str) -> bool:
        """Whether one of the load's alarms would be on if its requests failed."""
        return not self._problem and not lack_of_requests(alarm, self._windows, needed=1)

    def described(self) -> CanariesEnd:
        """What the alarms have seen, for the event at the canaries' end."""
        seen = CustomersSeen(until_boot=round(self._until_s, 3), windows=dict(sorted(self._windows.items())))
        return {"customers": seen} if self.has_load else {}

    def _is_complete(self, end_s: float, now_s: float) -> bool:
        if now_s >= end_s + PATIENCE_S:
            return True
        running = [driver for driver in self._drivers if driver.lines]
        return now_s >= end_s and bool(running) and all(driver.has_passed(end_s) for driver in running)

    def _read(self, span: Span) -> SourceReading:
        counts, problem = Counts(), ""
        if not any(driver.lines and driver.has_passed(span.end_s) for driver in self._drivers):
            problem = "writes no statistics"
        for driver in self._drivers:
            for line in driver.take(span.end_s):
                if _middle_s(line) >= span.begin_s or self._spans:  # Locust starts before the alarms do
                    _count(line, driver.az, counts)
        return span.reading(SOURCE, counts, problem)

    def _note_tables(self, counts: Counts, window: int) -> None:
        for table in {labels.table for labels in counts}:
            self._windows[table] += self._newest_window.get(table) != window
            self._newest_window[table] = window

    def _judge(self, board: AlarmBoard, reading: SourceReading) -> None:
        if board.sources.sources[SOURCE].has_alarms:
            for change in board.read(reading):
                self._emit("alarm", **alarm_of(change, board.threshold))
        else:  # no watchdog watches a source without alarms
            board.sources.take(reading)
        if not reading.requests.server_error and not self._complaints:
            return  # complaints take a look at minutes of readings
        complaints = board.sources.complaints()
        if complaints != self._complaints:
            self._complaints = complaints
            self._emit("customers", failing=complaints)


def _middle_s(line: Line) -> float:
    return float(line["boot"]) + 0.5


def _count(line: Line, az: str, counts: Counts) -> None:
    for table, status, requests in line.get("statuses", ()):
        counts.add(Labels(table=locust.named_in(table), az=az), result_of_status(status), requests)
        if not status:
            counts.unanswered += requests
