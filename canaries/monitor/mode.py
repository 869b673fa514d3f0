"""A monitor's mode. Alone, it judges its own canaries' probes; as a place, or with places, it judges otherwise."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from functools import partial
from typing import Final, NamedTuple

from canaries.alarms.board import AlarmBoard
from canaries.alarms.evaluation import AlarmChange
from canaries.alarms.trouble import Trouble
from canaries.alarms.watchdog import SwitchedAlarm
from canaries.checks.fleet import CanaryFleet
from canaries.history.incidents import AlarmLog, StoredAlarm
from canaries.history.series import Series
from canaries.history.timekeeper import Timekeeper
from canaries.incidents.incident import Firing
from canaries.model.catalog import Entry, QuietPeriod
from canaries.model.config import Endpoint
from canaries.model.counts import SourceReading
from canaries.monitor.boards import entries_of
from canaries.monitor.canary_run import CanaryRun
from canaries.monitor.excuses import Excuses
from canaries.monitor.watchlist import Watchlist
from reports.rundir.probes import Probe

UPTIME_BYTES: Final = 300


class View(NamedTuple):
    """What the alarms are about. ``grace_s`` is how long after it was sent a probe may take to be read."""

    endpoints: Sequence[Endpoint]
    entries: dict[str, Entry]
    watchlist: Watchlist
    grace_s: float


class Surroundings(NamedTuple):
    """The parts of the monitor that a mode works with."""

    canary_run: CanaryRun
    fleet: CanaryFleet
    series: Series
    incidents: AlarmLog
    excuses: Excuses
    note: Callable[[str], None]
    trouble: Trouble

    def now_s(self) -> float:
        return self.canary_run.host.now_s()

    def wall_of(self, at_s: float) -> float:
        return self.canary_run.host.wall_of(at_s)


class Mode:
    """That of a monitor which stands alone. With a ``place``, its alarms carry that label."""

    has_last_word = True
    """Whether it decides who is paged, so that game days must deal with it."""

    def __init__(self, place: str = "") -> None:
        self.place = place
        self.alarms: dict[str, SwitchedAlarm] = {}
        """Its own, which may come and go."""
        self.is_outdated = False
        """Whether :meth:`view` would give other endpoints now."""
        self._timekeeper = Timekeeper()

    def begin(self, surroundings: Surroundings) -> None:
        """Is called first."""
        self._around = surroundings

    def view(self, watchlist: Watchlist) -> View:
        fleet = self._around.fleet
        return View(fleet.endpoints, entries_of(fleet.endpoints, watchlist, fleet.interval_s), watchlist, fleet.grace_s)

    def adopt(self, board: AlarmBoard, view: View) -> None:
        """Go on with the board that was made for a view."""
        self._timekeeper.watch(board.policies)

    def resume(self, firing: Sequence[str], incidents: Sequence[StoredAlarm]) -> None:
        """Go on with its alarms among those that earlier canaries left firing. ``incidents`` are the open ones."""

    def probes(self, now_s: float) -> list[Probe]:
        """Those to judge since the last call. The fleet then has the events that go with them."""
        return self._around.fleet.probes()

    def take(self, probe: Probe, *, counts: bool) -> None:
        """Note a probe that has been judged."""
        self._timekeeper.take(probe, counts=counts)

    def read(self, reading: SourceReading) -> None:
        """Note the customers' requests that a source has counted."""

    def keep_uptime(self, end_s: float) -> None:
        """Store the uptime up to a time, all of whose probes have been read."""
        around = self._around
        if uptimes := self._timekeeper.until(end_s, around.wall_of(0.0)):
            around.canary_run.backlog.write(partial(around.series.add_uptime, uptimes), UPTIME_BYTES * len(uptimes))

    def review(self, firing: Sequence[StoredAlarm], acknowledged: Collection[str], now_s: float) -> list[AlarmChange]:
        """Is called every second with all alarms that fire, and the names of some. Returns the changes of its own."""
        return []

    def leaves_to_others(self, alarm: str) -> bool:
        """Whether somebody else pages for this alarm."""
        return False

    def quiet_periods(self) -> Sequence[QuietPeriod]:
        """Those that somebody else has set."""
        return ()

    def is_outage(self, alarm: str) -> bool:
        """Whether one of its own alarms stands for an outage of all endpoints."""
        return False

    def page_key(self, firing: Firing) -> str:
        """The key of an alarm's page, if others may send the same page; else empty."""
        return ""

    def witnesses(self, endpoint: str) -> str:
        """Who says that an endpoint is down, if that is not plain."""
        return ""

    def close(self) -> None:
        """Is called last."""
