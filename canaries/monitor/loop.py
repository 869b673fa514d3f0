"""The main loop of ``blackstart canaries``: reads probes, evaluates alarms, and stores and prints availability."""

from __future__ import annotations

import signal
import sqlite3
import time
from collections import deque
from collections.abc import Callable, Sequence
from contextlib import suppress
from datetime import datetime
from functools import partial
from pathlib import Path
from typing import Literal

from rich.console import Console, Group, RenderableType
from rich.live import Live
from rich.text import Text

from blackstart._shared.documents.units import format_duration
from canaries.alarms.availability import Window, window_for
from canaries.alarms.board import AlarmBoard
from canaries.alarms.evaluation import AlarmChange
from canaries.alarms.health import Course
from canaries.alarms.stalling import Stalling
from canaries.alarms.watchdog import DISK_FULL, FILE_REFUSED, STALLED
from canaries.config import GAME_DAY, Probing
from canaries.fleet import CanaryFailed, CanaryFleet
from canaries.history.catalog import Catalog
from canaries.history.incidents import Incidents, read_incidents
from canaries.history.overview import Overview
from canaries.history.series import Series
from canaries.metrics.meter import AlarmSeen, Meter
from canaries.monitor.announcer import Announcer
from canaries.monitor.boards import BoardSettings, board_of
from canaries.monitor.canary_run import CanaryRun, Companion, wall_of
from canaries.monitor.display import (
    LONG_S,
    ROWS_MAX,
    budget_line,
    error_lines,
    line,
    phases_table,
    picture,
    refusal_lines,
    source_line,
)
from canaries.monitor.excuses import Excuses, planned_periods
from canaries.monitor.publisher import Publisher
from canaries.monitor.silences import read_silences
from canaries.monitor.vantage import Surroundings, Vantage
from canaries.monitor.watchlist import Watchlist
from canaries.notify.labelling import NOTIFY_FILE_REFUSED
from canaries.notify.routing import route
from canaries.rules.budget import ErrorBudget, budgets, most_spent
from canaries.rules.feasibility import ProbeSchedule, never_firing
from canaries.sources.feed import LAG_S, STEP_S, step_of
from canaries.trouble import Trouble, denial_of, reads_only_mark
from reports.phrases import moment, named, shortened
from reports.rundir import Probe
from reports.rundir.clock import boot_s

LOOK_S = 0.25
DRAW_S = 1.0
LATE_S = 3.0
"""A window that has waited longer for its probes says when it ended, or it would seem to contradict the alarms."""
BUDGETS_S = 290.0
"""The interval for logging error budgets: once per five-minute window."""
CHANGES_MAX = 1000
REVIEW_S = 1.0
"""The interval for reading silences and faults, and for publishing."""
UPTIME_S = 60.0
"""The longest interval for storing uptime."""
CELL_BYTES, PROBE_BYTES = 600, 32
"""The memory of a window."""
NOTHING_MORE = Watchlist()
EditedFile = Literal["watch file", "notify file"]
REFUSED: dict[EditedFile, str] = {"watch file": FILE_REFUSED, "notify file": NOTIFY_FILE_REFUSED}
"""The alarms for edits that are not in force."""


class CanaryWatch:
    """The canaries' monitor: reads probe results, evaluates alarms, and stores and displays availability.

    ``faults_of`` gives the names of the active faults of a target file's system.
    """

    def __init__(
        self,
        fleet: CanaryFleet,
        companion: Companion,
        canary_run: CanaryRun,
        series: Series,
        window_s: float,
        threshold: float,
        watchlist: Watchlist = NOTHING_MORE,
        probing: Probing = GAME_DAY,
        overview: Overview | None = None,
        console: Console | None = None,
        faults_of: Callable[[Path], Sequence[str]] = lambda targets: (),
        vantage: Vantage | None = None,
    ) -> None:
        self.fleet = fleet
        self.companion = companion
        self.canary_run = canary_run
        self.series = series
        self.overview = overview
        self.vantage = vantage or Vantage()
        self.operations = probing.operations
        self.console = console or Console(stderr=True)
        self.budgets: list[ErrorBudget] = []
        self.changes: deque[AlarmChange] = deque(maxlen=CHANGES_MAX)
        self.warnings: list[str] = []
        self.probes = 0
        self.good = 0
        self.trouble = Trouble()
        self.read_only = [endpoint.az for endpoint in fleet.endpoints if endpoint.is_read_only(self.operations)]
        self.meter = Meter(fleet.zones, (), probing.operations)
        self.meter.read_only = self.read_only
        self._faults_of = faults_of
        self._budgets_at = self._review_at = self._uptime_at = 0.0
        self._has_changes = False
        """Whether an alarm has changed since the meter was told."""
        self._stalling = Stalling()
        self._complaints: dict[str, str] = {}
        self._problems: dict[str, str] = {}
        """By source, why its newest reading has no counts."""
        self._silent: dict[str, str] = {}
        self._shown: Window | None = None
        self._incidents = Incidents(canary_run.run.canaries)
        self._excuses = Excuses()
        self._publisher = Publisher(canary_run, self._incidents, self.note)
        self._announcer = Announcer(
            canary_run, self._incidents, self._excuses, self.trouble, self._print, boot_s, wall_of, self.vantage
        )
        self.vantage.begin(
            Surroundings(canary_run, fleet, series, self._incidents, self._excuses, self.note, boot_s, wall_of)
        )
        self._files: list[EditedFile] = list(REFUSED) if canary_run.receivers else ["watch file"]
        sources = list(overview.sources.values()) if overview else []
        reported = [DISK_FULL, STALLED, *(REFUSED[file] for file in self._files)]
        each = canary_run.watched.each
        self._settings = BoardSettings(fleet.zones, each, window_s, threshold, probing, sources, reported)
        self._adopt(watchlist, None)
        self._resume()
        if overview is not None:
            overview.begin(self.board.windows.begin_s, window_s, self._steps_s(overview))
        self._begin(canary_run.firing, resumed=not canary_run.first)
        for file in self._files:
            self.accept_edit(file)

    def reload(self, watchlist: Watchlist) -> None:
        """Go on with the fleet's present endpoints. Alarms whose rules are the same keep their state.

        If it raises, reloading the earlier watchlist puts everything back.
        """
        firing = set(self._in_force.firing())
        self._adopt(watchlist, self._in_force)
        # Now, so that what fails with this watchlist fails here, and not at the next look.
        self._update_excuses(wall_of(boot_s()))
        self._begin(firing, resumed=True)
        self._publish(boot_s())

    def reroute(self) -> None:
        """Warn of what the present receivers would miss."""
        self._begin(set(), resumed=True)

    def accept_edit(self, file: EditedFile) -> None:
        """Clear the alarm for a refused edit of a file."""
        self._announce(self.watchdog.report(REFUSED[file], False, boot_s(), f"the {file} is in force"))

    def refuse_edit(self, file: EditedFile, why: str) -> None:
        """Log why an edit of a file is not in force, and fire the alarm for that."""
        self.note(f"the {file} is refused, and the earlier one stays in force: {why}")
        # Receivers do not get the reason, which may quote the file.
        told = f"an edit of the {file} is not in force; the canaries' log says why"
        self._announce(self.watchdog.report(REFUSED[file], True, boot_s(), told))

    def note(self, text: str) -> None:
        self.canary_run.emit("note", text=text)
        self._print(text, "yellow")

    def _resume(self) -> None:
        """Go on with the alarms of earlier canaries in this directory, ignoring stale windows."""
        booted, since = wall_of(0.0), wall_of(boot_s()) - self.board.look_back_s
        windows = [window.moved(-booted) for window in self.series.since(since, self._settings.window_s)]
        incidents = read_incidents(self.canary_run.run.canaries, since=since)
        unfinished = [incident for incident in incidents if incident.cleared is None]
        courses = {
            one.name: Course(one.began - booted, one.recovery and one.recovery - booted, bool(one.is_partial))
            for one in unfinished
        }
        cleared_s = {
            one.endpoint: one.cleared - booted
            for one in reversed(incidents)
            if one.cleared is not None and one.name in self.board.built_in
        }
        self.vantage.resume(sorted(self.canary_run.firing), unfinished)
        left = self.series.watched_until
        left_s = None if left is None else max([left, *(one.fired for one in unfinished)]) - booted
        self.board.resume(windows, self.canary_run.firing, self._dead, courses, cleared_s, left_s)
        self._announcer.resume(unfinished)

    def _adopt(self, watchlist: Watchlist, earlier: AlarmBoard | None) -> None:
        """Set up the alarms for the endpoints that are watched now."""
        view = self.vantage.view(watchlist)
        endpoints, entries, watchlist, grace_s = view
        self.watchlist = watchlist
        self.board: AlarmBoard = board_of(
            self._settings,
            endpoints,
            entries,
            watchlist,
            begin_s=boot_s(),
            grace_s=grace_s,
            judged=self._keep,
            others=self.vantage.alarms,
            earlier=earlier,
        )
        assert self.board.watchdog is not None
        self.watchdog = self.board.watchdog
        self.vantage.adopt(self.board, view)
        sent = {endpoint.az: endpoint.probed_with(self.operations) for endpoint in endpoints}
        self.meter.watch(self.board.zones, {az: sent[az] for az in self.board.services})
        self.trouble.keep_only(entries)
        self._silent = {name: text for name, text in self._silent.items() if name in entries}
        sources = self.board.sources.sources
        self._excuses.watch(entries, {name: self.board.zones_of(source) for name, source in sources.items()})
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
        limits = {"warnings": self.warnings, "never_firing": list(dead), "read_only": self.read_only}
        standalone = {"each": self.board.each, "resumed": resumed}
        self.canary_run.emit("canaries", state="begin", **self.board.described(), **standalone, **limits)
        for text in self.warnings:
            if text not in known:
                self.console.print(f"warning: {text}", style="yellow", highlight=False, markup=False, soft_wrap=True)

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

        self.console.print(f"canaries watch {self.canary_run.watched.name}; Ctrl-C ends", highlight=False)
        if sources := sorted(self.board.sources.sources):
            self.console.print(f"they also read {named('source', sources)}", highlight=False, markup=False)
        if self.board.windows.length_s > LONG_S:
            self._say(f"the first window ends in {format_duration(self.board.windows.length_s)}")
        self._account()
        draw_at = 0.0
        live = Live(console=self.console, transient=True, auto_refresh=False) if self.console.is_interactive else None
        try:
            if live is not None:
                live.start()
            while end_s is None or boot_s() < end_s:
                time.sleep(LOOK_S)
                if gone := why_gone():
                    raise CanaryFailed(gone)
                attend()
                self.look()
                if live is not None and boot_s() >= draw_at:
                    draw_at = boot_s() + DRAW_S
                    live.update(self._picture(), refresh=True)
                if died := self.fleet.died():
                    raise CanaryFailed(died)
        except KeyboardInterrupt:
            pass
        except Exception as error:
            if not why_gone():
                self._announce(self.watchdog.ended(boot_s(), f"the canaries have stopped: {error}"))
            raise
        finally:
            if live is not None:
                live.stop()

    def look(self) -> None:
        """Process the probes recorded since the last call."""
        now_s = boot_s()  # first: a pause after reading must not close a window whose probes are still unread
        probes = self.vantage.probes(now_s)
        is_review = now_s >= self._review_at
        if is_review:
            self._review_at = now_s + REVIEW_S
            self._update_excuses(wall_of(now_s))
        booted = wall_of(0.0)
        for probe in probes:
            if probe.endpoint_az in self._excuses.entries:  # else a reload has just removed it
                self._take(probe, booted + probe.boot)
        self.canary_run.judged()
        self.companion.look(probes)
        self._say_who_is_silent()
        self._hear_canaries(now_s)
        self._hear_sources(now_s, booted)
        self._announce(self.board.tick(now_s))
        if now_s >= self._uptime_at:
            self._uptime_at = now_s + min(self._settings.window_s, UPTIME_S)
            self.vantage.keep_uptime(now_s - self.board.grace_s)
        if is_review:
            self._review(now_s)
        if self.board.last is not self._shown and self.board.last is not None:
            self._shown = self.board.last
            is_late = now_s - self._shown.end_s > LATE_S
            until = f" (until {clock(wall_of(self._shown.end_s))})" if is_late else ""
            self._say(line(self._shown, self.board, self.read_only) + until)
            errors = error_lines(self._shown, self.board.services, self.trouble.errors)
            for text in (*refusal_lines(self._shown, self.board.each, self.trouble.refusals), *errors):
                self._say(text)
            self._account()
        if is_review or self._has_changes:
            self._update_meter()

    def _update_meter(self) -> None:
        self._has_changes = False
        self.meter.budgets = self.budgets
        paged = self._announcer.firing.keys() - self._announcer.held
        rules = [alarm.rule for alarm in self.board.all_alarms()]
        alarms = [AlarmSeen(rule.name, rule.zone, rule.name in paged) for rule in rules]
        self.meter.show(self.board.last, alarms, self.overview.newest.values() if self.overview else ())

    def _take(self, probe: Probe, sent: float) -> None:
        self.probes += 1
        self.good += probe.good
        counts = not self._excuses.is_in_maintenance(probe.endpoint_az, sent)
        self.board.take(probe, counts=counts)
        self.vantage.take(probe, counts=counts)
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
            self.vantage.read(fed.customers)
            problem = fed.customers.problem
            if fed.ends_window or (problem and problem != self._problems.get(name)):
                self._say(source_line(fed.window))
            self._problems[name] = problem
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
        by_hand = read_silences(self.canary_run.run.path.parent)
        self._excuses.update([*planned_periods(self.watchlist, now), *by_hand], now)
        for period in self._excuses.periods:
            if period not in known:
                when = f"from {moment(period.begin)} to {moment(period.end)}"
                self.note(f"{period.kind} for {shortened(period.endpoints)} {when}")
        if ended := before - self._excuses.quiet:
            self.note(f"alarms of {shortened(sorted(ended))} page again")
        for targets in {entry.targets for entry in self.watchlist.entries if entry.targets}:
            self._excuses.take_faults(targets, self._faults_of(Path(targets)), now)

    def _review(self, now_s: float) -> None:
        backlog, why = self.canary_run.backlog, "the canaries record again"
        backlog.catch_up()
        if backlog.problem:
            why = f"nothing is recorded in {self.canary_run.run.path.parent}: {backlog.problem}; probes and pages go on"
        self._announce(self.watchdog.report(DISK_FULL, bool(backlog.problem), now_s, why))
        if verdict := self._stalling.verdict(now_s):
            self._announce(self.watchdog.report(STALLED, verdict[0], now_s, verdict[1]))
        self._announce(self.vantage.review(list(self._announcer.firing.values()), now_s))
        self._announcer.review(now_s)
        self.fleet.unwell = {one.endpoint for one in self._announcer.firing.values() if one.topic == "availability"}
        self._publish(now_s)
        with suppress(sqlite3.Error):  # the next write reports a full disk
            self._incidents.flush()

    def _publish(self, now_s: float) -> None:
        catalog = Catalog(endpoints=tuple(self._excuses.entries.values()), quiet=tuple(self._excuses.periods))
        self._publisher.publish(catalog, list(self._announcer.firing.values()), wall_of(now_s))

    def _hear_canaries(self, now_s: float) -> None:
        """Take the conditions and notes that they have recorded."""
        for event in self.fleet.events:
            if event["event"] == "condition":
                self._announce(self.board.conditions.report(event["endpoint"], event["kind"], event["why"], now_s))
            elif event["event"] == "stall":
                self._stalling.take(event["boot"], event["seconds"])
            elif event["event"] == "undecided":
                self.watchdog.probed(event["az"], event["endpoint"])
            else:
                self.note(event["text"])
        self.fleet.events.clear()

    def finish(self) -> None:
        """After the canaries have exited, store the incomplete windows for ``--show``."""
        self.look()
        for window in self.board.windows.unfinished(boot_s()):
            self._keep(window, whole=False)
        self.vantage.keep_uptime(boot_s())
        if self.overview is not None:
            for fed in self.overview.finish(boot_s(), wall_of(0.0), self._sources_in_maintenance(wall_of(boot_s()))):
                self.vantage.read(fed.customers)
        self._read_budgets()

    def close(self) -> None:
        self.vantage.close()
        self._announcer.revise_courses(with_recoveries=True)
        self._publisher.close()
        self.canary_run.backlog.write(self._incidents.close)

    def budget_lines(self) -> list[str]:
        listed = most_spent(self.budgets, ROWS_MAX)
        lines = [budget_line(budget) + reads_only_mark(budget.read_only) for budget in listed]
        if rest := len(self.budgets) - len(listed):
            lines.append(f"{rest:,} more have at least as much left: see 'blackstart alarms budgets'")
        return lines

    def _announce(self, changes: Sequence[AlarmChange]) -> None:
        self.changes.extend(changes)
        self._has_changes |= bool(changes)
        self._announcer.announce(changes)

    def _say_who_is_silent(self) -> None:
        before, self._silent = self._silent, self.trouble.silent(self.board.each, self.board.windows.begin_s)
        for az in sorted(before.keys() ^ self._silent.keys()):
            self._say(self._silent.get(az, f"{self.board.each} {az} answers again"))

    def _keep(self, window: Window, *, whole: bool = True) -> None:
        if not window.sent and boot_s() - window.end_s > self.board.windows.length_s + self.board.grace_s:
            return  # the machine slept: there may be a week of these
        if whole:
            size = CELL_BYTES * (1 + len(window.cells)) + PROBE_BYTES * window.sent
            self.canary_run.backlog.write(partial(self.series.add, window, wall_of(window.end_s)), size)
            self.canary_run.backlog.attempt(lambda: self._incidents.forget_before(self.series.oldest))
        if self.overview is not None:
            self.overview.add(window, wall_of(window.end_s))

    def _read_budgets(self) -> None:
        stored = budgets(self.canary_run.run.path, read_only=self.read_only)
        watched = {None, *self._excuses.entries}
        self.budgets = [one for one in stored if one.source or one.left is None or one.az in watched]

    def _account(self) -> None:
        self._read_budgets()
        if boot_s() >= self._budgets_at and any(budget.left is not None for budget in self.budgets):
            self._budgets_at = boot_s() + BUDGETS_S
            for text in self.budget_lines():
                self._say(text)

    def _say(self, text: str) -> None:
        """Print a log line, unless the live display is in use."""
        if not self.console.is_interactive:
            self._print(text, "")

    def _print(self, text: str, style: str) -> None:
        self.console.print(f"{clock()} {text}", style=style, highlight=False, markup=False, soft_wrap=True)

    def _picture(self) -> RenderableType:
        readings = self.overview.newest.values() if self.overview else ()
        window = next(iter(self.board.windows.unfinished(boot_s())), self.board.last)
        refusals = refusal_lines(window, self.board.each, self.trouble.refusals)
        silent = sorted(self._silent.values())[:ROWS_MAX]
        lines = [
            *self.warnings,
            *silent,
            *refusals,
            *map(source_line, readings),
            *self._complaints.values(),
            *self.budget_lines(),
        ]
        medians = self.overview.phases.medians() if self.overview else {}
        phases = [phases_table(medians)] if medians else []
        return Group(picture(self.board, self.operations, boot_s()), *map(Text, lines), *phases)


def clock(wall_s: float | None = None) -> str:
    """A local time as HH:MM:SS, for log lines; by default the present."""
    return f"{datetime.fromtimestamp(time.time() if wall_s is None else wall_s).astimezone():%H:%M:%S}"
