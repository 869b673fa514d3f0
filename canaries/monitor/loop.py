"""The monitor's loop: takes probes and readings, has them judged and grouped, and passes on what has changed.

It waits for nothing. Whatever meets a disk, a source or a receiver is done by a worker of the host.
"""

from __future__ import annotations

import signal
import time
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Literal, Unpack

from msgspec.structs import replace
from rich.console import Console
from rich.live import Live

from blackstart._shared.documents.units import format_duration
from blackstart._shared.home import home
from blackstart._shared.phrases import moment, named, shortened
from canaries.alarms import rounds
from canaries.alarms.availability import Window
from canaries.alarms.board import AlarmBoard
from canaries.alarms.evaluation import ZONE, AlarmChange
from canaries.alarms.findings import PART, FindingRule
from canaries.alarms.health import Course
from canaries.alarms.sources import WatchedSource
from canaries.alarms.stalling import Stalling
from canaries.alarms.trouble import Trouble, denial_of
from canaries.alarms.watchdog import DISK_FULL, FILE_REFUSED, STALLED
from canaries.checks.fleet import CanaryFailed, CanaryFleet
from canaries.history.incidents import AlarmLog, JobRun, StoredAlarm, last_failure, read_alarms
from canaries.history.series import Series
from canaries.history.whereabouts import announce
from canaries.incidents.events import boot_of
from canaries.incidents.incident import CALM_S
from canaries.metrics.meter import AlarmSeen, Meter
from canaries.model.catalog import Catalog, Entry
from canaries.model.config import GAME_DAY, Probing
from canaries.model.timing import window_for
from canaries.monitor.accounts import Accounts
from canaries.monitor.announcer import Announcer
from canaries.monitor.boards import BoardSettings, board_of
from canaries.monitor.canary_run import CanaryRun, TargetObserver
from canaries.monitor.display import (
    LONG_S,
)
from canaries.monitor.excuses import Excuses, planned_periods
from canaries.monitor.mode import Mode, Surroundings
from canaries.monitor.overview import Overview
from canaries.monitor.practice import Disturbances
from canaries.monitor.publisher import Publisher
from canaries.monitor.standing import StandingWriter
from canaries.monitor.team import Team
from canaries.monitor.terminal import Terminal
from canaries.monitor.watchlist import Watchlist
from canaries.notify.labelling import NOTIFY_FILE_REFUSED
from canaries.notify.notices import Present
from canaries.notify.routing import route
from canaries.rules.feasibility import ProbeSchedule, never_firing
from canaries.sources.feed import LAG_S, STEP_S, step_of
from reports.rundir import Probe
from reports.rundir.vocabulary.alarms import AlarmEvent
from reports.rundir.vocabulary.game_days import NoteDetails

LOOK_S = 0.25
DRAW_S = 1.0
CHANGES_MAX = 1000
REVIEW_S = 1.0
"""The interval for heeding silences and faults, and for publishing."""
UPTIME_S = 60.0
"""The longest interval for storing uptime."""
CELL_BYTES, PROBE_BYTES = 600, 32
"""The memory of a window."""
NOTHING_MORE = Watchlist()
EditedFile = Literal["watch file", "notify file"]
REFUSED: dict[EditedFile, str] = {"watch file": FILE_REFUSED, "notify file": NOTIFY_FILE_REFUSED}
"""The alarms for edits that are not in force."""


class MonitorLoop:
    """The canaries' monitor: reads probe results, evaluates alarms, and stores and displays availability.

    ``faults_of`` gives the names of the active faults of a target file's system.
    """

    def __init__(
        self,
        fleet: CanaryFleet,
        observer: TargetObserver,
        canary_run: CanaryRun,
        series: Series,
        window_s: float,
        threshold: float,
        watchlist: Watchlist = NOTHING_MORE,
        probing: Probing = GAME_DAY,
        overview: Overview | None = None,
        console: Console | None = None,
        faults_of: Callable[[Path], Sequence[str]] = lambda targets: (),
        mode: Mode | None = None,
    ) -> None:
        self.fleet = fleet
        self.observer = observer
        self.canary_run = canary_run
        self.series = series
        self.overview = overview
        self.mode = mode or Mode()
        self.operations = probing.operations
        self.host = canary_run.host
        self.changes: deque[AlarmChange] = deque(maxlen=CHANGES_MAX)
        self.warnings: list[str] = []
        self.probes = 0
        self.good = 0
        self.trouble = Trouble()
        self.read_only = [endpoint.az for endpoint in fleet.endpoints if endpoint.is_read_only(self.operations)]
        self.meter = Meter(fleet.zones, (), probing.operations)
        self.meter.read_only = self.read_only
        self.terminal = Terminal(console or Console(stderr=True), self.host, self.trouble, self.read_only)
        self.accounts = Accounts(canary_run.run.path, self.read_only, self.host, self.terminal.log)
        self._team = Team(canary_run.run, faults_of, self.host)
        self._review_at = self._uptime_at = 0.0
        self.present = Present()
        self._has_changes = False
        """Whether an alarm has changed since the meter and the receivers were told."""
        self._stalling = Stalling()
        self._complaints: dict[str, str] = {}
        self._incidents = AlarmLog(canary_run.run.canaries)
        self._excuses, self._disturbances = Excuses(), Disturbances()
        self._publisher = Publisher(canary_run, self._incidents, self.note)
        self._announcer = Announcer(
            canary_run,
            self._incidents,
            self._excuses,
            self._disturbances,
            self.trouble,
            self.mode,
            calm_of(canary_run),
            self.terminal.print,
        )
        self._standing = StandingWriter(canary_run, self._announcer)
        self.mode.begin(
            Surroundings(canary_run, fleet, series, self._incidents, self._excuses, self.note, self.trouble)
        )
        self._files: list[EditedFile] = list(REFUSED) if canary_run.receivers else ["watch file"]
        sources = list(overview.sources.values()) if overview else []
        reported = [DISK_FULL, STALLED, *(REFUSED[file] for file in self._files)]
        each, findings = canary_run.watched.each, self._finding_rules()
        usual = overview.usual if overview else None
        self._settings = BoardSettings(
            fleet.zones, each, window_s, threshold, probing, sources, reported, usual, findings
        )
        self._start(watchlist, window_s)

    def _finding_rules(self) -> tuple[FindingRule, ...]:
        return (*self.canary_run.watched.findings, *rounds.rules_of(self._team.rounds))

    def _start(self, watchlist: Watchlist, window_s: float) -> None:
        self._adopt(watchlist, None)
        self._resume()
        if self.overview is not None:
            self.overview.begin(self.board.windows.begin_s, window_s, self._steps_s(self.overview), self.host)
        self._begin(self.canary_run.firing, resumed=not self.canary_run.first)
        for file in self._files:
            self.accept_edit(file)
        self.canary_run.backlog.start()

    def reload(self, watchlist: Watchlist) -> None:
        """Go on with the fleet's present endpoints. Alarms whose rules are the same keep their state.

        If it raises, reloading the earlier watchlist puts everything back.
        """
        firing = set(self._in_force.firing())
        self._adopt(watchlist, self._in_force)
        # Now, so that what fails with this watchlist fails here, and not at the next look.
        self._update_excuses(self.host.wall_s())
        self._begin(firing, resumed=True)
        self._publish(self.host.now_s())

    def reroute(self) -> None:
        """Warn of what the present receivers would miss."""
        self._begin(set(), resumed=True)

    def accept_edit(self, file: EditedFile) -> None:
        """Clear the alarm for a refused edit of a file."""
        self._announce(self.watchdog.report(REFUSED[file], False, self.host.now_s(), f"the {file} is in force"))

    def refuse_edit(self, file: EditedFile, why: str) -> None:
        """Log why an edit of a file is not in force, and fire the alarm for that."""
        self.note(f"the {file} is refused, and the earlier one stays in force: {why}", alarm=REFUSED[file], detail=why)
        # Receivers do not get the reason, which may quote the file.
        told = f"an edit of the {file} is not in force; the canaries' log says why"
        changes = self.watchdog.report(REFUSED[file], True, self.host.now_s(), told)
        self._announce([change._replace(detail=why) for change in changes])

    def note(self, text: str, **fields: Unpack[NoteDetails]) -> None:
        self.canary_run.emit("note", text=text, **fields)
        self.terminal.print(text, "yellow")

    def _resume(self) -> None:
        """Go on with the alarms of earlier canaries in this directory, ignoring stale windows."""
        booted, since = self.host.wall_of(0.0), self.host.wall_s() - self.board.look_back_s
        windows = [window.moved(-booted) for window in self.series.since(since, self._settings.window_s)]
        incidents = read_alarms(self.canary_run.run.canaries, since=since)
        firing = [incident for incident in incidents if incident.cleared is None]
        logged = self.canary_run.unfinished_alarms()
        # After a crash on a full disk, the history lacks what has fired.
        courses = {name: Course(boot_of(event["began"], event)) for name, event in logged.items() if event.get("began")}
        courses |= {one.name: _course_of(one, logged.get(one.name), booted) for one in firing}
        cleared_s = {
            one.endpoint: one.cleared - booted
            for one in reversed(incidents)
            if one.cleared is not None and one.name in self.board.built_in
        }
        self.mode.resume(sorted(self.canary_run.firing), firing)
        seen = [at for at in (self.series.watched_until, last_failure(self.canary_run.run.canaries)) if at]
        # The clock may have been set before or after these were stored.
        zeros = {booted, *(event["wall"] - event["boot"] for event in logged.values())}
        seen_s = [*(at - zero for at in seen for zero in zeros), *(event["boot"] for event in logged.values())]
        left_s = max((at_s for at_s in seen_s if at_s <= self.host.now_s()), default=None)
        self.board.resume(windows, self.canary_run.firing, self._dead, courses, cleared_s, left_s)
        self._announcer.resume(firing)

    def _adopt(self, watchlist: Watchlist, earlier: AlarmBoard | None) -> None:
        """Set up the alarms for the endpoints that are watched now."""
        self._as_written = watchlist
        view = self.mode.view(watchlist)
        endpoints, entries, watchlist, grace_s = view
        entries |= {one.az: replace(entries[one.az], is_job=one.is_job, service=one.service) for one in endpoints}
        self.watchlist = watchlist
        self.board: AlarmBoard = board_of(
            self._settings,
            endpoints,
            entries,
            watchlist,
            begin_s=self.fleet.ready_s if earlier is None and self.fleet.ready_s else self.host.now_s(),
            grace_s=grace_s,
            judged=self._keep,
            others=self.mode.alarms,
            earlier=earlier,
        )
        assert self.board.watchdog is not None
        self.watchdog = self.board.watchdog
        self.mode.adopt(self.board, view)
        sent = {endpoint.az: endpoint.probed_with(self.operations) for endpoint in endpoints}
        self.meter.watch(self.board.zones, {az: sent[az] for az in self.board.services})
        self.meter.jobs = self.board.jobs
        self.trouble.keep_only(entries)
        self.accounts.watched = entries
        self._team.targets = {entry.targets for entry in watchlist.entries if entry.targets}
        if self._team.targets and self.mode.has_last_word:
            self.canary_run.backlog.write(partial(announce, home(), self.canary_run.run.path))
        sources = self.board.sources.sources
        self._excuses.watch(
            entries, {name: self._endpoints_before(source, entries) for name, source in sources.items()}
        )
        self._announcer.watch(self.board)
        self._publisher.watch(watchlist.status_page)
        self._review_at = 0.0
        if self.overview is not None:
            self.overview.watch(endpoints)
        interval_s = min((entry.interval_s for entry in entries.values()), default=self.fleet.interval_s)
        schedule = ProbeSchedule(
            sent, interval_s, window_for(interval_s, self._settings.window_s), sources=sources.keys()
        )
        self._dead = never_firing(watchlist.rules, schedule)
        """Why some alarms can never fire, by their names."""
        self._alarm_entries = self._announcer.catalog(self._dead)

    def _endpoints_before(self, source: WatchedSource, entries: Mapping[str, Entry]) -> set[str]:
        """Those whose maintenance is also that of a source: the web endpoints of its service, or else all."""
        beside = self.board.zones_of(source)
        return {name for name in beside if entries[name].url.startswith("http")} or beside

    def _steps_s(self, overview: Overview) -> dict[str, float]:
        judged = {alarms.selection.source for alarms in self.board.sources.rules}
        window_s = self._settings.window_s
        return {name: step_of(source, window_s, is_judged=name in judged) for name, source in overview.sources.items()}

    def _begin(self, fired: set[str], *, resumed: bool) -> None:
        """Clear the alarms that had ``fired`` and are gone, record the new ones, and warn of what they cannot see."""
        self._in_force, dead = self.board, self._dead
        for name in sorted(fired - set(self.board.firing())):
            why = "its rule can never fire" if name in dead else "its endpoint or its rule has gone"
            self._announcer.withdraw(name, why)
        of_receivers = self._warnings_of_receivers()
        known = set(self.warnings) - set(of_receivers)  # a page that would not arrive is worth repeating
        denials = [denial_of(endpoint, self.operations) for endpoint in self.fleet.endpoints if endpoint.denied]
        self.warnings = [*denials, *dead.values(), *self.watchlist.warnings, *self.canary_run.warnings, *of_receivers]
        self.canary_run.emit(
            "canaries", state="begin", **self.board.described(), each=self.board.each, resumed=resumed,
            warnings=self.warnings, never_firing=list(dead), read_only=self.read_only,
        )  # fmt: skip
        for text in self.warnings:
            if text not in known:
                self.terminal.console.print(
                    f"warning: {text}", style="yellow", highlight=False, markup=False, soft_wrap=True
                )

    def _warnings_of_receivers(self) -> list[str]:
        file = self.canary_run.receivers
        if file is None:
            return []
        rules = [rule for rule in self.board.rules() if rule.name not in self._dead]
        routing = route(
            file, list(self._excuses.entries.values()), rules, self.canary_run.watched.label, self.board.each
        )
        return [*file.warnings(), *routing.warnings()]

    def until(
        self,
        end_s: float | None,
        why_gone: Callable[[], str | None] = lambda: None,
        attend: Callable[[], None] = lambda: None,
    ) -> None:
        """Monitor until ``end_s`` on the boot clock, or Ctrl-C. Raises ``CanaryFailed`` if a canary exits for good
        or the cluster is removed: canaries on this machine would outlive it and report an outage.

        ``attend`` is called several times a second, and may reload.
        """
        # A script's background jobs start with SIGINT ignored.
        signal.signal(signal.SIGINT, signal.default_int_handler)

        self.terminal.console.print(f"canaries watch {self.canary_run.watched.name}; Ctrl-C ends", highlight=False)
        if sources := sorted(self.board.sources.sources):
            self.terminal.console.print(f"they read {named('source', sources)}", highlight=False, markup=False)
        if self.board.windows.length_s > LONG_S:
            length = format_duration(self.board.windows.length_s)
            self.terminal.log(f"alarms are watched from now on; the first figures come in {length}")
        draw_at = 0.0
        live = (
            Live(console=self.terminal.console, transient=True, auto_refresh=False)
            if self.terminal.console.is_interactive
            else None
        )
        try:
            if live is not None:
                live.start()
            while end_s is None or self.host.now_s() < end_s:
                time.sleep(LOOK_S)
                if gone := why_gone():
                    raise CanaryFailed(gone)
                attend()
                self.look()
                if live is not None and self.host.now_s() >= draw_at:
                    draw_at = self.host.now_s() + DRAW_S
                    notes = [*self.warnings, *self._complaints.values(), *self.accounts.lines()]
                    live.update(self.terminal.picture(self.board, self.operations, self.overview, notes), refresh=True)
                if died := self.fleet.died():
                    raise CanaryFailed(died)
        except KeyboardInterrupt:
            pass
        except Exception as error:
            if not why_gone():
                self._announce(self.watchdog.ended(self.host.now_s(), f"the canaries have stopped: {error}"))
                self.canary_run.judged(self.present)
            raise
        finally:
            if live is not None:
                live.stop()

    def look(self) -> None:
        """Process the probes recorded since the last call."""
        now_s = self.host.now_s()  # first: a pause after reading must not close a window whose probes are still unread
        probes = self.mode.probes(now_s)
        is_review = now_s >= self._review_at
        if is_review:
            self._review_at = now_s + REVIEW_S
            self._update_excuses(self.host.wall_of(now_s))
        booted = self.host.wall_of(0.0)
        for probe in probes:
            if probe.endpoint_az in self._excuses.entries:  # else a reload has just removed it
                self._take(probe, booted + probe.boot)
        self.observer.look(probes)
        self.terminal.log_silence(self.board)
        self._hear_canaries(now_s)
        self._hear_sources(now_s, booted)
        self._announce(self.board.tick(now_s))
        if now_s >= self._uptime_at:
            self._uptime_at = now_s + min(self._settings.window_s, UPTIME_S)
            self.mode.keep_uptime(now_s - self.board.grace_s)
        if is_review:
            self._review(now_s)
        self.terminal.log_window(self.board)
        if is_review or self._has_changes:
            self._has_changes = False
            self.present = self._announcer.present()._replace(dashboard=self._team.dashboard)
            self._update_meter()
        self.canary_run.judged(self.present)

    def _update_meter(self) -> None:
        self.meter.budgets = self.accounts.budgets
        paging = self._announcer.paging()
        rules = [alarm.rule for alarm in self.board.all_alarms()]
        alarms = [AlarmSeen(rule.name, rule.zone, rule.name in paging, paging.get(rule.name, {})) for rule in rules]
        readings = self.overview.newest.values() if self.overview else ()
        self.meter.show(self.board.last, alarms, readings, self._excuses.quiet)

    def _take(self, probe: Probe, sent: float) -> None:
        self.probes += 1
        self.good += probe.good
        counts = not self._excuses.is_in_maintenance(probe.endpoint_az, sent)
        self.board.take(probe, counts=counts)
        self.mode.take(probe, counts=counts)
        self.meter.take(probe)
        self.trouble.take(probe)
        if self.overview is not None:
            self.overview.phases.take(probe)
        if not probe.good:
            self._excuses.take_failure(probe.endpoint_az, sent)
        self._publisher.take(probe, sent)

    def _hear_sources(self, now_s: float, booted: float) -> None:
        """Judge what the sources have counted, and record whose requests fail."""
        in_maintenance = self._sources_in_maintenance(booted + now_s)
        delivered = self.overview.look(now_s, booted, in_maintenance) if self.overview else []
        for fed in delivered:
            name = fed.customers.source
            self.mode.read(fed.customers)
            self._publisher.take_reading(fed.customers)
            self._standing.take(fed.customers)
            self.terminal.log_reading(fed)
            self._announce(self.board.read(fed.customers, counts=name not in in_maintenance))
        if delivered:
            complaints = self.board.sources.complaints()
            complaints = {name: text for name, text in complaints.items() if name not in in_maintenance}
            if complaints != self._complaints:
                self._complaints = complaints
                self.canary_run.emit("customers", failing=complaints)

    def _sources_in_maintenance(self, now: float) -> set[str]:
        """Those whose newest readings may be of a time in maintenance."""
        times = (now, now - LAG_S - STEP_S)
        return {
            name for name in self.board.sources.sources for at in times if self._excuses.is_in_maintenance(name, at)
        }

    def _update_excuses(self, now: float) -> None:
        before, known = self._excuses.quiet, set(self._excuses.periods)
        planned = planned_periods(self.watchlist, now)
        self._excuses.update([*planned, *self._team.silences, *self.mode.quiet_periods()], now)
        for period in self._excuses.periods:
            if period not in known:
                when = f"from {moment(period.begin)} to {moment(period.end)}"
                self.note(f"{period.kind} for {shortened(period.endpoints)} {when}")
        if ended := before - self._excuses.quiet:
            self.note(f"alarms of {shortened(sorted(ended))} page again")
        self._disturbances.take(self._team.leases, {"": self.observer.faults(), **self._team.faults}, now)

    def _review(self, now_s: float) -> None:
        backlog, why = self.canary_run.backlog, "the canaries record again"
        if backlog.damage:
            why = (
                f"a write has failed ({backlog.damage}): move a damaged *.sqlite out of {self.canary_run.run.canaries}"
            )
        if backlog.problem:
            why = f"nothing is recorded in {self.canary_run.run.path.parent}: {backlog.problem}; probes and pages go on"
        self._review_findings(now_s)
        self._announce(self.watchdog.report(DISK_FULL, bool(backlog.problem or backlog.damage), now_s, why))
        if verdict := self._stalling.verdict(now_s):
            self._announce(self.watchdog.report(STALLED, verdict[0], now_s, verdict[1]))
        acknowledged = self._announcer.incidents.acknowledged_alarms()
        self._announce(self.mode.review(list(self._announcer.firing.values()), acknowledged, now_s))
        for source in self._announcer.accept(self._team.actions, now_s):
            assert self.overview is not None
            self.overview.keep_usual(source, all_days=True)
        self._announcer.review(self._team.actions, now_s)
        self._announcer.keep_bursts()
        self.fleet.unwell = {
            one.endpoint for one in self._announcer.firing.values() if one.topic in ("availability", "job")
        }
        self._publish(now_s)
        self._standing.write(self._disturbances.leases, self.host.wall_of(now_s))
        backlog.write(self._incidents.flush, replacing=self._incidents)

    def _review_findings(self, now_s: float) -> None:
        if (rules := self._finding_rules()) != self._settings.findings:  # a schedule has played its first round
            self._settings = self._settings._replace(findings=rules)
            self.reload(self._as_written)
        if self.board.findings.alarms:
            of_rounds = rounds.findings(self._team.rounds, self.host.wall_of(now_s), now_s)
            self._announce(self.board.findings.take({**self.observer.findings(now_s), **of_rounds}, now_s))

    def _publish(self, now_s: float) -> None:
        sources = tuple(source.entry for source in self._settings.sources)
        entries, quiet = tuple(self._excuses.entries.values()), tuple(self._excuses.periods)
        parts = tuple(sorted({rule.labels[PART] for rule in self._settings.findings}))
        alarms, disabled = self._alarm_entries, tuple(self.watchlist.disabled)
        catalog = Catalog(
            endpoints=entries, quiet=quiet, sources=sources, parts=parts, alarms=alarms, disabled=disabled
        )
        self._publisher.publish(
            catalog, list(self._announcer.firing.values()), self._team.actions, self.host.wall_of(now_s)
        )

    def _hear_canaries(self, now_s: float) -> None:
        """Take the conditions and notes that they have recorded."""
        for event in self.fleet.events:
            if event["event"] == "condition":
                self._announce(self.board.conditions.report(event["endpoint"], event["kind"], event["why"], now_s))
            elif event["event"] == "stall":
                self._stalling.take(event["boot"], event["seconds"])
            elif event["event"] == "job-run":
                run = JobRun(event["endpoint"], event["ended"], event["began"], event["problem"])
                self.canary_run.backlog.write(partial(self._incidents.add_run, run))
            elif event["event"] == "undecided":
                self.watchdog.probed(event["az"], event["endpoint"])
            else:
                self.note(event["text"])
        self.fleet.events.clear()

    def finish(self) -> None:
        """After the canaries have exited, store the incomplete windows for ``--show``."""
        self.look()
        for window in self.board.windows.unfinished(self.host.now_s()):
            self._keep(window, whole=False)
        self.mode.keep_uptime(self.host.now_s())
        if self.overview is not None:
            for fed in self.overview.finish(
                self.host.now_s(), self.host.wall_of(0.0), self._sources_in_maintenance(self.host.wall_s())
            ):
                self.mode.read(fed.customers)

    def close(self) -> None:
        self._team.close()
        self.mode.close()
        self._announcer.revise_courses(with_recoveries=True)
        self._publisher.close()
        self.canary_run.backlog.write(self._incidents.close)
        self.canary_run.backlog.close()
        self.accounts.close()

    def _announce(self, changes: Sequence[AlarmChange]) -> None:
        self.changes.extend(changes)
        self._has_changes |= bool(changes)
        self._announcer.announce(changes)

    def _keep(self, window: Window, *, whole: bool = True) -> None:
        if not window.sent and self.host.now_s() - window.end_s > self.board.windows.length_s + self.board.grace_s:
            return  # the machine slept: there may be a week of these
        if whole:
            size = CELL_BYTES * (1 + len(window.cells)) + PROBE_BYTES * window.sent
            self.canary_run.backlog.write(partial(self.series.add, window, self.host.wall_of(window.end_s)), size)
            self.canary_run.backlog.write(self._after_window, replacing=self.series)
        if self.overview is not None:
            self.overview.add(window, self.host.wall_of(window.end_s))

    def _after_window(self) -> None:
        self._incidents.forget_before(self.series.oldest)
        self.accounts.update()


def _course_of(alarm: StoredAlarm, event: AlarmEvent | None, booted: float) -> Course:
    """If the clock has been set since an alarm was stored, only its event still tells when it began."""
    if event is not None and "began" in event and abs(event["wall"] - event["boot"] - booted) > 1:
        return Course(boot_of(event["began"], event), None, bool(alarm.is_partial))
    return Course(alarm.began - booted, alarm.recovery and alarm.recovery - booted, bool(alarm.is_partial))


def calm_of(canary_run: CanaryRun) -> float:
    """How long after its end an incident is over. The alarms of a cluster's zones have waited for good windows."""
    return 0.0 if canary_run.watched.each == ZONE else CALM_S
