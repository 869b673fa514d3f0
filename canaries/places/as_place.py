"""The vantage of a place. It judges its probes as any monitor does, but pages only while its own monitor is silent."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import ExitStack
from typing import Final

from msgspec.structs import replace

from blackstart._shared.background import in_background
from canaries.alarms.availability import RECORD_S
from canaries.alarms.board import AlarmBoard
from canaries.alarms.evaluation import AlarmChange, Rule
from canaries.alarms.health import Policy
from canaries.alarms.watchdog import STEP_MAX_S, SwitchedAlarm
from canaries.config import Endpoint
from canaries.dynamodb.plan import ALL_OPERATIONS
from canaries.fleet import CanaryFleet
from canaries.history.incidents import Incident
from canaries.monitor.vantage import Surroundings, Vantage, View
from canaries.places.alarms import MONITOR_SILENT, SILENT_S
from canaries.places.report import TEXT_MAX, Condition, Description, OwnAlarm
from canaries.places.reporter import Reporter, Send
from canaries.places.spool import Spool
from canaries.sources.counts import SourceReading
from reports.phrases import span
from reports.rundir.probes import Probe

NO_RECEIVERS: Final = "the monitor has no receivers, so nobody is paged while it runs: start it with --notify"


class Reporting:
    """A reporter with its spool and its thread. Without ``is_threaded``, the caller makes it report."""

    def __init__(self, place: str, send: Send, around: Surroundings, *, is_threaded: bool) -> None:
        self._fleet = around.fleet
        self._spool = Spool(around.canary_run.run.canaries, lambda: around.wall_of(0.0))
        self.reporter = Reporter(place, send, self._spool, around.now_s, around.wall_of)
        self._thread = ExitStack()
        self._is_to_start = is_threaded

    def describe(self, view: View) -> list[Description]:
        """Report the endpoints of the fleet from now on, as they are returned."""
        reading = self._fleet.only_reading
        descriptions = [_description_of(self._fleet, one, view, one.az in reading) for one in view.endpoints]
        policies = {
            one.entry.name: Policy(one.entry.interval_s, 0.0, 0.0, len(one.endpoint.probed_with(ALL_OPERATIONS)))
            for one in descriptions
        }
        self.reporter.describe(descriptions, policies)
        return descriptions

    def probes(self) -> list[Probe]:
        """The fleet's new ones, which are reported."""
        if self._is_to_start:  # only now, when the first report can be complete
            self._is_to_start = False
            self._thread.enter_context(in_background(self.reporter.keep_reporting, "reporter"))
        probes = self._fleet.probes()
        self.reporter.take(probes, self._fleet.events)
        return probes

    def close(self) -> None:
        """Send the last records, or keep them for the next start."""
        self._thread.close()
        if self.reporter.problem:
            self.reporter.spool()
        else:
            self.reporter.report()
        self._spool.close()


def _description_of(fleet: CanaryFleet, endpoint: Endpoint, view: View, only_reads: bool) -> Description:
    entry = replace(view.entries[endpoint.az], targets="", public=False)  # these are for the monitor to say
    probed = endpoint.probed_with(fleet.probing.operations)
    lacks = () if endpoint.steps else tuple(op for op in ALL_OPERATIONS if op not in probed)
    complete = replace(endpoint, lacks=lacks, limit_s=endpoint.limit_s or view.grace_s - RECORD_S)
    return Description(complete, entry, view.watchlist.digests.get(entry.name, ""), only_reads)


class AsPlace(Vantage):
    """Reports to a monitor with ``send``."""

    def __init__(self, place: str, send: Send, *, is_threaded: bool = True) -> None:
        super().__init__(place)
        self._send, self._is_threaded = send, is_threaded
        self._silent = self.alarms[MONITOR_SILENT] = SwitchedAlarm(Rule(MONITOR_SILENT, None, 0.0))
        self._unheard_s = 0.0
        self._heard_s: float | None = None
        self._said = ""

    def begin(self, surroundings: Surroundings) -> None:
        super().begin(surroundings)
        self._reporting = Reporting(self.place, self._send, surroundings, is_threaded=self._is_threaded)
        self.reporter = self._reporting.reporter
        self._reviewed_s = surroundings.now_s()

    def adopt(self, board: AlarmBoard, view: View) -> None:
        super().adopt(board, view)
        self._conditions = board.conditions
        self._reporting.describe(view)

    def resume(self, firing: Sequence[str], incidents: Sequence[Incident]) -> None:
        self._silent.firing = MONITOR_SILENT in firing
        keys = self._conditions.keys_by_name()
        self.reporter.resume(Condition(*keys[one.name], one.why[:TEXT_MAX]) for one in incidents if one.name in keys)

    def probes(self, now_s: float) -> list[Probe]:
        return self._reporting.probes()

    def read(self, reading: SourceReading) -> None:
        self.reporter.read(reading)

    def keep_uptime(self, end_s: float) -> None:
        super().keep_uptime(end_s)
        self.reporter.close_slice(end_s)

    def review(self, firing: Sequence[Incident], now_s: float) -> list[AlarmChange]:
        own = [one for one in firing if one.name.startswith("blackstart-") and one.name != MONITOR_SILENT]
        self.reporter.alarms = [OwnAlarm(one.name, one.severity, one.why[:TEXT_MAX]) for one in own]
        self._say_what_has_changed()
        # A suspended machine has not lost its monitor.
        self._unheard_s += min(now_s - self._reviewed_s, STEP_MAX_S)
        self._reviewed_s = now_s
        if self.reporter.heard_s != self._heard_s:
            self._heard_s, self._unheard_s = self.reporter.heard_s, 0.0
            return self._silent.switch(False, now_s, "the monitor takes this place's reports again")
        if self._unheard_s < SILENT_S:
            return []
        problem = self.reporter.problem or "does not answer"
        why = f"the monitor {problem}; after {span(SILENT_S)} of that, this place pages by itself"
        return self._silent.switch(True, now_s, why)

    def _say_what_has_changed(self) -> None:
        reporter = self.reporter
        if reporter.problem:
            text = f"the monitor {reporter.problem}"
        elif reporter.heard_s is None:
            return
        else:
            text = f"the monitor takes the reports of place {self.place}" if reporter.has_receivers else NO_RECEIVERS
        if text != self._said:
            self._said = text
            self._around.note(text)

    def leaves_to_others(self, alarm: str) -> bool:
        return not self._silent.firing

    def close(self) -> None:
        self._reporting.close()
