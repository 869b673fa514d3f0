"""Accepts the reports of places: stores their records, and passes the rest on to the monitor's loop. Thread-safe."""

from __future__ import annotations

import hmac
import threading
from collections import deque
from collections.abc import Callable, Mapping
from typing import Final, NamedTuple

from canaries.places.journal import Journal
from canaries.places.report import Answer, Condition, Report

LAPSE_S: Final = 10.0
"""A place that has not reported for so long has no vote."""
JUDGING_S: Final = 15.0
"""If the loop has not looked for so long, reports are refused, so that the places page."""
RESTART_S: Final = 3.0
"""A process that has not reported for so long gives its place's name to another."""
OFFSETS: Final = 5


class NotJudging(Exception):
    """The monitor's loop hangs."""


class NameTaken(Exception):
    """Another process reports under the same name."""


class Arrival(NamedTuple):
    """An accepted report. Adding ``offset_s`` turns its times into those of the monitor's boot clock."""

    report: Report
    at_s: float
    wall: float
    offset_s: float
    losses: list[Condition]
    """Its records of lost data that are new."""


class _Session:
    """One run of a place, and how its clock relates to the monitor's."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.heard_s = 0.0
        self.is_described = False
        self.offsets_s: deque[float] = deque(maxlen=OFFSETS)


class Inbox:
    """``now_s`` is the boot clock, and ``wall_of`` turns its times into Unix seconds."""

    def __init__(self, journal: Journal, now_s: Callable[[], float], wall_of: Callable[[float], float]) -> None:
        self.tokens: Mapping[str, str] = {}
        """By place."""
        self.has_receivers = True
        self.refusals: deque[str] = deque(maxlen=10)
        """Why the latest reports were refused, until the reader removes them."""
        self._journal, self._now_s, self._wall_of = journal, now_s, wall_of
        self._lock = threading.Lock()
        self._sessions: dict[str, _Session] = {}
        self._arrivals: list[Arrival] = []
        self._looked_s = now_s()

    def place_of(self, token: str) -> str | None:
        """The place that has this token, if any."""
        offered = token.encode(errors="replace")
        return next((place for place, own in self.tokens.items() if hmac.compare_digest(offered, own.encode())), None)

    def receive(self, report: Report) -> Answer:
        """Raises :class:`NotJudging` and :class:`NameTaken`."""
        with self._lock:
            now_s = self._now_s()
            if now_s - self._looked_s > JUDGING_S:
                raise NotJudging
            if report.is_trial:
                return Answer(stored=[], wants_descriptions=False, has_receivers=self.has_receivers)
            session = self._sessions.get(report.place)
            if session is None or session.name != report.session:
                if session is not None and now_s - session.heard_s < RESTART_S:
                    raise NameTaken
                session = self._sessions[report.place] = _Session(report.session)
            is_known = session.is_described and now_s - session.heard_s < LAPSE_S
            session.heard_s, session.is_described = now_s, is_known or report.descriptions is not None
            # The report that was quickest on its way tells the difference best. One alone may have waited for minutes.
            session.offsets_s.append(now_s - report.clock_s)
            offset_s = min(session.offsets_s)
            records = report.records if len(session.offsets_s) > 1 else []
            stored, losses = self._journal.add(report.place, records, self._wall_of(offset_s), self._wall_of(now_s))
            self._arrivals.append(Arrival(report, now_s, self._wall_of(now_s), offset_s, losses))
            return Answer(stored=stored, wants_descriptions=not session.is_described, has_receivers=self.has_receivers)

    def arrivals(self) -> list[Arrival]:
        """What has come since the last call. Reports are accepted only while this is called."""
        with self._lock:
            self._looked_s = self._now_s()
            arrivals, self._arrivals = self._arrivals, []
        return arrivals
