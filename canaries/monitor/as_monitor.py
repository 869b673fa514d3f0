"""The mode of a monitor to which places report. It judges what they agree on."""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Collection, Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import Final

import msgspec
from msgspec.structs import replace

from blackstart._shared.files import replace_file
from blackstart._shared.phrases import shortened
from blackstart.errors import InputError
from canaries.alarms.board import AlarmBoard
from canaries.alarms.evaluation import AlarmChange
from canaries.checks.repeats import WITHIN_S
from canaries.history.incidents import StoredAlarm
from canaries.history.places import FILE, Places
from canaries.model.catalog import Entry, QuietPeriod
from canaries.model.timing import RECORD_S
from canaries.monitor.as_place import Reporting
from canaries.monitor.canary_run import KEEP_BYTES
from canaries.monitor.local_fleet import LocalFleet
from canaries.monitor.mode import Mode, Surroundings, View
from canaries.monitor.watchlist import Watchlist
from canaries.notify.labelling import severity_of
from canaries.places.alarms import SILENT_S, PlaceAlarms
from canaries.places.backfill import Backfill
from canaries.places.collector import DELAY_S, Collector
from canaries.places.corrections import Judged
from canaries.places.inbox import Inbox, NotJudging
from canaries.places.journal import Journal
from canaries.places.report import Answer, Description, Report, Slice, Standing
from canaries.places.reporter import Unheard
from canaries.watch.places import PlacesSettings, ReportedEndpoint
from reports.rundir.probes import Probe, ProbeLog

AGREED: Final = "agreed.jsonl"
COUNT_MIN_S: Final = 5.0
"""The least time between two counts of the uptime, unless slices have piled up."""
PROBE_BYTES: Final = 300
WARNING_S: Final = 3600.0
WARNINGS_MAX: Final = 20


class AsMonitor(Mode):
    """Takes the reports of places. If it has endpoints of its own, it is one more place, called ``own_place``."""

    def __init__(self, directory: Path, own_place: str) -> None:
        super().__init__()
        self.journal = Journal(directory)
        self._directory, self._own_place = directory, own_place
        self._collector = Collector(self.journal.descriptions())
        self._place_alarms = PlaceAlarms(self.alarms)
        self._viewed: dict[str, Description] = {}
        self._log: ProbeLog | None = None
        self._shown: Places | None = None
        self._maintenance: list[QuietPeriod] | None = None
        self._count_s, self._counted_s = math.inf, -math.inf
        self._listed: set[str] = set()
        self._warned_s: dict[str, float] = {}
        self._earlier: deque[tuple[str, float]] = deque()
        """The endpoints whose outage has turned out to begin earlier, and when."""

    def begin(self, surroundings: Surroundings) -> None:
        super().begin(surroundings)
        around, backlog = surroundings, surroundings.canary_run.backlog
        if isinstance(around.fleet, LocalFleet):
            around.fleet.keeps_copies = False
        self.inbox = Inbox(self.journal, around.canary_run.host)
        self.own = Reporting(self._own_place, self._receive_own, around)
        self._backfill = Backfill(self.journal, around.series, around.incidents, self._directory, self._now())
        self._collector.on_described = lambda at, what: backlog.write(
            partial(self.journal.describe, at, what, self._now())
        )

    def _now(self) -> float:
        return self._around.wall_of(self._around.now_s())

    def _receive_own(self, report: Report) -> Answer:
        try:
            return self.inbox.receive(report)
        except NotJudging:
            raise Unheard("hangs") from None

    def view(self, watchlist: Watchlist) -> View:
        """``watchlist`` may be that of an earlier view."""
        written = watchlist.for_endpoints(None)
        settings, own = written.places, super().view(written)
        assert settings is not None
        check_own_place(self._own_place, settings)
        self.inbox.tokens = {place.name: place.token for place in settings.expected}
        own_descriptions = self.own.describe(own)
        names = [*self.inbox.tokens, *([self._own_place] if own.endpoints else [])]
        self._collector.expect(names, settings.agree, self._around.now_s())
        if own.endpoints:  # before its first report, or their alarms would be taken for gone
            self._collector.describe(self._own_place, own_descriptions)
        self._viewed, self.is_outdated = self._collector.descriptions, False

        said = {one.name: one for one in settings.endpoints}
        self._listed = set(said)
        entries = {
            name: own.entries.get(name) or _entry_of(description.entry, said.get(name), written)
            for name, description in self._viewed.items()
        }
        endpoints = [replace(one.endpoint, limit_s=one.endpoint.limit_s + DELAY_S) for one in self._viewed.values()]
        grace_s = max((endpoint.limit_s for endpoint in endpoints), default=DELAY_S) + RECORD_S
        expanded = written.for_endpoints(list(entries))._replace(entries=list(entries.values()))
        return View(endpoints, entries, expanded, grace_s)

    def adopt(self, board: AlarmBoard, view: View) -> None:
        self._board, self._entries = board, view.entries

    def resume(self, firing: Sequence[str], incidents: Sequence[StoredAlarm]) -> None:
        static = {alarm.rule.name for alarm in self._board.alarms}
        self._place_alarms.resume(set(firing) - static, self._collector.places)
        self._collector.resume(firing)
        keys = self._board.conditions.keys_by_name()
        self._collector.findings.resume([keys[name] for name in firing if name in keys])

    def probes(self, now_s: float) -> list[Probe]:
        events, collector = self._around.fleet.events, self._collector
        self.own.probes()
        arrivals = self.inbox.arrivals()
        probes = collector.take(arrivals, now_s)
        if any(isinstance(record.content, Slice) for arrival in arrivals for record in arrival.report.records):
            self._plan_count(now_s)
        self.is_outdated = collector.descriptions is not self._viewed
        events[:] = [event for event in events if event["event"] in ("note", "stall")]
        if not self.is_outdated:  # else a condition may not have its alarm yet
            events += collector.events
            collector.events.clear()
        if probes:
            self._around.canary_run.backlog.write_if_room(partial(self._record, probes), PROBE_BYTES * len(probes))
        return probes

    def _record(self, probes: Sequence[Probe]) -> None:
        self._log = self._log or ProbeLog(self._directory / AGREED, KEEP_BYTES)
        self._log.write(msgspec.json.Encoder().encode_lines(probes))

    def take(self, probe: Probe, *, counts: bool) -> None:
        """The uptime comes from slices alone."""

    def keep_uptime(self, end_s: float) -> None:
        now_s = self._around.now_s()
        self.own.reporter.close_slice(min(now_s, end_s + self._board.grace_s - self._around.fleet.grace_s))
        self._plan_count(now_s)

    def _plan_count(self, now_s: float) -> None:
        self._count_s = min(self._count_s, max(now_s, self._counted_s + COUNT_MIN_S))

    def review(self, firing: Sequence[StoredAlarm], acknowledged: Collection[str], now_s: float) -> list[AlarmChange]:
        around, collector = self._around, self._collector
        backlog, receivers = around.canary_run.backlog, around.canary_run.receivers
        self.inbox.has_receivers = receivers is not None and bool(receivers.paged)
        label, quiet = around.canary_run.watched.label, tuple(around.excuses.wanted)
        self.inbox.standing = Standing(monitor=label, quiet=quiet, acknowledged=tuple(acknowledged))
        collector.note_alarms(one.endpoint for one in firing if one.topic == "availability")
        complaints, failing = collector.review(around.excuses.quiet, now_s)
        state = collector.state(failing, around.wall_of(0.0), now_s)
        if state != self._shown:
            self._shown = state
            backlog.write(partial(replace_file, self._directory / FILE, msgspec.json.encode(state)), replacing=FILE)
        maintenance = [period for period in around.excuses.periods if period.kind == "maintenance"]
        if maintenance != self._maintenance:
            self._maintenance = maintenance
            backlog.write(partial(self.journal.plan_maintenance, maintenance, self._now()))
        if now_s >= self._count_s or self._backfill.has_more:
            self._count_s, self._counted_s = math.inf, now_s
            self._count(now_s)
        while self._earlier:
            name, began_s = self._earlier.popleft()
            if health := self._board.endpoints.health.get(name):
                health.begin_earlier(began_s)
        assert self._board.watchdog is not None
        self._board.watchdog.abandon(collector.abandoned(SILENT_S, now_s))
        self._warn(now_s)
        unheard = [name for name, place in collector.places.items() if not place.is_present(now_s)]
        return self._place_alarms.follow(complaints, unheard, now_s)

    def _warn(self, now_s: float) -> None:
        """Log the mistakes that are no alarm, each at most once in :data:`WARNING_S`."""
        self._warned_s = {text: at_s for text, at_s in self._warned_s.items() if now_s - at_s < WARNING_S}
        for text in self._mistakes():
            if text not in self._warned_s and len(self._warned_s) < WARNINGS_MAX:
                self._warned_s[text] = now_s
                self._around.note(text)

    def _mistakes(self) -> Iterator[str]:
        collector = self._collector
        while self.inbox.refusals:
            yield f"a report is refused: {self.inbox.refusals.popleft()}"
        for name in sorted(collector.sources - self._board.sources.sources.keys()):
            yield f"places count requests for a source {name}: add {{name: {name}, from-places: true}} to 'sources'"
        has_heard_all = all(place.present_since_s is not None for place in collector.places.values())
        if has_heard_all and (unknown := sorted(self._listed - collector.descriptions.keys())):
            yield f"'places.endpoints' has {shortened(unknown)}, which no place probes"

    def _count(self, now_s: float) -> None:
        """Have the uptime and the stored alarms brought up to date."""
        booted = self._around.wall_of(0.0)
        known_until = booted + self._collector.known_until_s(self.inbox.sliced_s, now_s)
        judged = {
            name: self._judged(name) for name in self._viewed if self._board.alarm_name(name) in self._board.built_in
        }

        def count() -> None:
            self._backfill.count(known_until, self._collector.agree, booted + now_s)
            for name, began in self._backfill.correct(judged, known_until, booted + now_s):
                self._earlier.append((name, began - booted))

        self._around.canary_run.backlog.write(count, replacing=self._backfill)

    def _judged(self, name: str) -> Judged:
        policy, rule = self._board.policies[name], self._board.built_in[self._board.alarm_name(name)]
        step_s = min(policy.interval_s, WITHIN_S) if self._viewed[name].only_reads else policy.interval_s
        incident = StoredAlarm(
            name, 0.0, rule.name, "job" if policy.is_job else "availability", severity_of(rule, self._entries[name]), ""
        )
        return Judged(step_s, policy.in_a_row, incident)

    def witnesses(self, endpoint: str) -> str:
        return self._collector.witnesses(endpoint, self._around.now_s())

    def close(self) -> None:
        self.own.close()
        now_s = self._around.now_s()
        self._collector.take(self.inbox.arrivals(), now_s)
        self._count(now_s)
        self._around.canary_run.backlog.write(self._close_files)

    def _close_files(self) -> None:
        self.journal.close()
        if self._log is not None:
            self._log.close()


def check_own_place(name: str, settings: PlacesSettings) -> None:
    """Raises :class:`InputError` if a place has the name under which the monitor reports to itself."""
    if any(place.name == name for place in settings.expected):
        hint = "Give the monitor another --place, or take the name out of 'expected'."
        raise InputError(f"'{name}' is the monitor's own place", hint=hint)


def _entry_of(reported: Entry, said: ReportedEndpoint | None, watchlist: Watchlist) -> Entry:
    """An endpoint as its places describe it, with what the monitor's file says of it or of all."""
    said = said or ReportedEndpoint(name=reported.name)
    failures = said.alarm.failures or watchlist.alarm.failures or reported.failures
    choices = [said.alarm.windows, watchlist.alarm.windows, reported.has_windows]
    return replace(
        reported,
        title=said.title or reported.title,
        group=reported.group if said.group is None else said.group,
        labels=reported.labels if said.labels is None else said.labels,
        public=said.public,
        latency_ms=reported.latency_ms if said.latency is None else 1000 * said.latency,
        targets="",
        failures=failures,
        has_windows=next(choice for choice in choices if choice is not None),
    )
