"""The mode of a place. It judges its probes as any monitor does, but pages only if its own monitor cannot."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from functools import partial
from typing import Final

import msgspec
from msgspec.structs import replace

from blackstart._shared.files import replace_file
from blackstart._shared.phrases import shortened, span
from canaries.alarms.board import AlarmBoard
from canaries.alarms.evaluation import AlarmChange, Rule
from canaries.alarms.health import Policy
from canaries.alarms.watchdog import STEP_MAX_S, SwitchedAlarm
from canaries.checks.fleet import CanaryFleet
from canaries.history.incidents import StoredAlarm
from canaries.incidents.incident import Firing
from canaries.model.catalog import QuietPeriod
from canaries.model.config import Endpoint
from canaries.model.counts import SourceReading
from canaries.model.host import NEVER, Worker
from canaries.model.operations import ALL_OPERATIONS
from canaries.model.timing import RECORD_S
from canaries.monitor.mode import Mode, Surroundings, View
from canaries.places.alarms import MONITOR_SILENT, SILENT_S
from canaries.places.report import TEXT_MAX, Condition, Description, OwnAlarm, Standing
from canaries.places.reporter import Reporter, Send
from canaries.places.spool import Spool
from reports.rundir.probes import Probe

NO_RECEIVERS: Final = "the monitor has no receivers, so this place pages by itself, if it has any"
STANDING: Final = "monitor.json"
"""What the monitor has last said, for a place that restarts while that is silent."""
CLOSE_S: Final = 15.0


class Reporting:
    """A reporter with its spool and its worker."""

    def __init__(self, place: str, send: Send, around: Surroundings) -> None:
        self._fleet = around.fleet
        self._spool = Spool(around.canary_run.run.canaries, around.canary_run.host)
        self.reporter = Reporter(place, send, self._spool, around.now_s, around.wall_of)
        self._host = around.canary_run.host
        self._worker: Worker | None = None
        self._is_closing = False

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
        probes = self._fleet.probes()
        self.reporter.take(probes, self._fleet.events)
        # Only now, when the first report can be complete.
        self._worker = self._worker or self._host.worker("reporter", self._step)
        return probes

    def close(self) -> None:
        """Send the last records, or keep them for the next start."""
        self._is_closing = True
        if self._worker is not None:
            self._worker.catch_up(CLOSE_S)
            self._worker.stop()
        self._spool.close()

    def _step(self) -> float:
        if self._is_closing and self.reporter.problem:
            self.reporter.spool()
            return NEVER
        return self.reporter.step()


def _description_of(fleet: CanaryFleet, endpoint: Endpoint, view: View, only_reads: bool) -> Description:
    entry = replace(view.entries[endpoint.az], targets="", public=False)  # these are for the monitor to say
    probed = endpoint.probed_with(fleet.probing.operations)
    lacks = () if endpoint.steps else tuple(op for op in ALL_OPERATIONS if op not in probed)
    complete = replace(endpoint, lacks=lacks, limit_s=endpoint.limit_s or view.grace_s - RECORD_S)
    return Description(complete, entry, view.watchlist.digests.get(entry.name, ""), only_reads)


class AsPlace(Mode):
    """Reports to a monitor with ``send``."""

    has_last_word = False

    def __init__(self, place: str, send: Send) -> None:
        super().__init__(place)
        self._send = send
        self._silent = self.alarms[MONITOR_SILENT] = SwitchedAlarm(Rule(MONITOR_SILENT, None, 0.0))
        self._unheard_s = 0.0
        self._heard_s: float | None = None
        self._said = ""
        self._is_cut_off = False
        self._acknowledged: set[str] = set()
        """The alarms that have fired since before the monitor fell silent, and that somebody has seen to there."""

    def begin(self, surroundings: Surroundings) -> None:
        super().begin(surroundings)
        self._reporting = Reporting(self.place, self._send, surroundings)
        self.reporter = self._reporting.reporter
        self._reviewed_s = surroundings.now_s()
        self._file = surroundings.canary_run.run.canaries / STANDING
        try:
            self._standing = msgspec.json.decode(self._file.read_bytes(), type=Standing)
        except (OSError, msgspec.DecodeError):
            self._standing = Standing()

    def adopt(self, board: AlarmBoard, view: View) -> None:
        super().adopt(board, view)
        self._board = board
        self._reporting.describe(view)

    def resume(self, firing: Sequence[str], incidents: Sequence[StoredAlarm]) -> None:
        self._silent.firing = MONITOR_SILENT in firing
        keys = self._board.conditions.keys_by_name()
        self.reporter.resume(Condition(*keys[one.name], one.why[:TEXT_MAX]) for one in incidents if one.name in keys)

    def probes(self, now_s: float) -> list[Probe]:
        return self._reporting.probes()

    def read(self, reading: SourceReading) -> None:
        self.reporter.read(reading)

    def keep_uptime(self, end_s: float) -> None:
        super().keep_uptime(end_s)
        self.reporter.close_slice(end_s)

    def review(self, firing: Sequence[StoredAlarm], acknowledged: Collection[str], now_s: float) -> list[AlarmChange]:
        own = [one for one in firing if one.name.startswith("blackstart-") and one.name != MONITOR_SILENT]
        self.reporter.alarms = [OwnAlarm(one.name, one.severity, one.why[:TEXT_MAX]) for one in own]
        self._say_what_has_changed()
        self._follow_standing(firing, now_s)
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
        if not self._silent.firing:
            served, trouble = self._board.served, self._around.trouble
            self._is_cut_off = bool(served) and served <= trouble.unreached(now_s - SILENT_S / 2)
        if self._is_cut_off:  # a dead data centre looks the same
            endpoints = shortened(sorted(self._board.served), 20)
            why = f"this place reaches nothing: neither {endpoints}, nor the monitor, which {problem}"
        return [change._replace(began_s=now_s - SILENT_S) for change in self._silent.switch(True, now_s, why)]

    def _follow_standing(self, firing: Sequence[StoredAlarm], now_s: float) -> None:
        standing = self.reporter.standing
        if standing is not None and standing != self._standing:
            self._standing = standing
            write = partial(replace_file, self._file, msgspec.json.encode(standing))
            self._around.canary_run.backlog.write(write, replacing=STANDING)
        heard = self._around.wall_of(now_s - self._unheard_s)
        self._acknowledged = {one.name for one in firing if one.fired <= heard}.intersection(
            self._standing.acknowledged
        )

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
        is_on_call = self._silent.firing or not self.reporter.has_receivers
        return not is_on_call or alarm in self._acknowledged

    def quiet_periods(self) -> Sequence[QuietPeriod]:
        return self._standing.quiet

    def is_outage(self, alarm: str) -> bool:
        return alarm == MONITOR_SILENT and self._is_cut_off

    def page_key(self, firing: Firing) -> str:
        """The places cannot hear each other, so they work out the same key from what they all see."""
        if firing.kind == "data" or (firing.kind == "monitor" and firing.name != MONITOR_SILENT):
            return ""  # these are the place's own
        what = firing.service if "whole" in firing.level else firing.subject
        return " ".join([self._standing.monitor, firing.kind, what, *sorted(firing.level)])

    def close(self) -> None:
        self._reporting.close()
