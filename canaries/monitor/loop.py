"""The monitoring loop and final summary of ``blackstart canaries``."""

from __future__ import annotations

import json
import signal
import time
from collections import deque
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import asdict
from pathlib import Path

from rich.console import Console, Group, RenderableType
from rich.live import Live
from rich.text import Text

from blackstart._shared.documents.units import format_duration
from canaries.alarm_board import AlarmBoard, alarm_of, own_alarm_of
from canaries.alarms import REGIONAL, AlarmChange, RefusalRule, Rule
from canaries.availability import Window
from canaries.config import GAME_DAY, Probing
from canaries.fleet import CanaryFailed, CanaryFleet
from canaries.metrics.meter import AlarmSeen, Meter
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
    shown,
    source_line,
)
from canaries.overview import Overview
from canaries.rules.budget import ErrorBudget, budgets, most_spent
from canaries.rules.feasibility import ProbeSchedule, never_firing
from canaries.series import Series
from canaries.services.conditions import ConditionRule
from canaries.trouble import Trouble, denial_of, reads_only_mark
from canaries.watchdog import Watchdog
from reports.phrases import latency, percent
from reports.rundir.clock import boot_s

LOOK_S = 0.25
DRAW_S = 1.0
BUDGETS_S = 290.0
"""The interval for logging error budgets: once per five-minute window."""
CHANGES_MAX = 1000


class CanaryWatch:
    """The canaries' monitor: reads probe results, evaluates alarms, and stores and displays availability."""

    def __init__(
        self,
        fleet: CanaryFleet,
        companion: Companion,
        canary_run: CanaryRun,
        series: Series,
        window_s: float,
        threshold: float,
        rules: Sequence[Rule] = (),
        probing: Probing = GAME_DAY,
        overview: Overview | None = None,
        warnings: Sequence[str] = (),
        limits_ms: Sequence[float] = (),
        console: Console | None = None,
    ) -> None:
        self.fleet = fleet
        self.companion = companion
        self.canary_run = canary_run
        self.series = series
        self.overview = overview
        self.operations = probing.operations
        self.budgets: list[ErrorBudget] = []
        self._budgets_at = 0.0
        zones = [endpoint.az for endpoint in fleet.endpoints]
        self.read_only = [endpoint.az for endpoint in fleet.endpoints if endpoint.is_read_only(self.operations)]
        self.watchdog = Watchdog(
            fleet.zones,
            zones,
            each=canary_run.watched.each,
            interval_s=fleet.interval_s,
            window_s=window_s,
            grace_s=fleet.grace_s,
            sources=overview.sources if overview else (),
        )
        self.board = AlarmBoard(
            zones,
            boot_s(),
            window_s=window_s,
            grace_s=fleet.grace_s,
            threshold=threshold,
            each=canary_run.watched.each,
            rules=rules,
            excusing=probing.excusing,
            early=True,
            watchdog=self.watchdog,
            judged=self._keep,
            services=[endpoint for endpoint in fleet.endpoints if endpoint.steps],
            limits_ms=limits_ms,
        )
        sent = {endpoint.az: endpoint.probed_with(self.operations) for endpoint in fleet.endpoints}
        dead = never_firing(rules, ProbeSchedule(sent, fleet.interval_s, window_s))
        # Resume the alarm state of earlier canaries in this directory, ignoring stale windows.
        now_s, wall_s = boot_s(), time.time()
        recent = series.since(wall_s - self.board.look_back_s, window_s)
        self.board.resume([window.moved(now_s - wall_s) for window in recent], canary_run.firing, dead)
        self.console = console or Console(stderr=True)
        self._clear_unresumed(dead)
        self.warnings = self._begin(dead, warnings)
        self.changes: deque[AlarmChange] = deque(maxlen=CHANGES_MAX)
        self.probes = 0
        self.good = 0
        self.trouble = Trouble()
        self._silent: dict[str, str] = {}
        self._alone = len(self.board.zones) == 1 and not rules
        self.meter = Meter(
            fleet.zones, self.board.zones, probing.operations, {az: sent[az] for az in self.board.services}
        )
        self.meter.read_only = self.read_only
        self._shown: Window | None = None

    def _clear_unresumed(self, dead: Mapping[str, str]) -> None:
        """Clear the alarms of earlier canaries that nothing else would ever clear."""
        for name in sorted(self.canary_run.firing - set(self.board.firing())):
            why = "its rule can never fire" if name in dead else "its rule has gone"
            self.canary_run.emit("alarm", name=name, state="cleared", why=why)
            self.console.print(f"{clock()} alarm {name} cleared: {why}", style="green", highlight=False)

    def _begin(self, dead: Mapping[str, str], others: Sequence[str]) -> list[str]:
        """Record the start, and warn of what these canaries cannot see; returns the warnings."""
        endpoints = self.fleet.endpoints
        warnings = [*(denial_of(one, self.operations) for one in endpoints if one.denied), *dead.values(), *others]
        limits = {"warnings": warnings, "never_firing": list(dead), "read_only": self.read_only}
        standalone = {"each": self.board.each, "resumed": not self.canary_run.first}
        self.canary_run.emit("canaries", state="begin", **self.board.described(), **standalone, **limits)
        for text in warnings:
            self.console.print(f"warning: {text}", style="yellow", highlight=False, markup=False, soft_wrap=True)
        return warnings

    def until(self, end_s: float | None, why_gone: Callable[[], str | None] = lambda: None) -> None:
        """Monitor until ``end_s`` on the boot clock, or Ctrl-C. Raises ``CanaryFailed`` if a canary exits or the
        cluster is removed: canaries on this machine would outlive it and report an outage."""
        # A script's background jobs start with SIGINT ignored.
        signal.signal(signal.SIGINT, signal.default_int_handler)

        self.console.print(f"canaries watch {self.canary_run.watched.name}; Ctrl-C ends", highlight=False)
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
                with suppress(OSError):  # a full disk must not hide the first error
                    self._announce(self.watchdog.ended(boot_s(), f"the canaries have stopped: {error}"))
            raise
        finally:
            if live is not None:
                live.stop()

    def look(self) -> None:
        """Process the probes recorded since the last call."""
        now_s = boot_s()  # first: a pause after reading must not close a window whose probes are still unread
        probes = self.fleet.probes()
        for probe in probes:
            self.probes += 1
            self.good += probe.good
            self.board.take(probe)
            self.meter.take(probe)
            self.trouble.take(probe)
            if self.overview is not None:
                self.overview.phases.take(probe)
        self.canary_run.judged()
        self.companion.look(probes)
        self._say_who_is_silent()
        self._hear_canaries(now_s)
        self._announce(self.board.tick(now_s))
        alarms = [AlarmSeen(alarm.rule.name, alarm.rule.zone, alarm.firing) for alarm in self.board.alarms]
        if self.board.last is not self._shown and self.board.last is not None:
            self._shown = self.board.last
            self._say(line(self._shown, self.board, self.read_only))
            errors = error_lines(self._shown, self.board.services, self.trouble.errors)
            for text in (*refusal_lines(self._shown, self.board.each, self.trouble.refusals), *errors):
                self._say(text)
            self._account()
        for reading in self.overview.look() if self.overview else ():
            self._say(source_line(reading))
            if reading.requests.total:
                self.watchdog.read(reading.source)
        self.meter.budgets = self.budgets
        self.meter.show(self.board.last, alarms, self.overview.newest.values() if self.overview else ())

    def _hear_canaries(self, now_s: float) -> None:
        """Take the conditions and notes that they have recorded."""
        for event in self.fleet.events:
            if event["event"] == "condition":
                self._announce(self.board.conditions.report(event["endpoint"], event["kind"], event["why"], now_s))
            else:
                self.canary_run.emit("note", text=event["text"])
                self.console.print(f"{clock()} {event['text']}", style="yellow", markup=False, soft_wrap=True)
        self.fleet.events.clear()

    def finish(self) -> None:
        """After the canaries have exited, store the incomplete windows for ``--show``."""
        self.look()
        for window in self.board.windows.unfinished(boot_s()):
            self._keep(window, whole=False)
        self.budgets = budgets(self.canary_run.run.path, read_only=self.read_only)

    def budget_lines(self) -> list[str]:
        listed = most_spent(self.budgets, ROWS_MAX)
        lines = [budget_line(budget) + reads_only_mark(budget.read_only) for budget in listed]
        if rest := len(self.budgets) - len(listed):
            lines.append(f"{rest:,} more have at least as much left: see 'blackstart alarms budgets'")
        return lines

    def _announce(self, changes: Iterable[AlarmChange]) -> None:
        for change in changes:
            self.changes.append(change)
            why = self._why(change)
            self.canary_run.emit("alarm", **self._told(change) | ({"why": why} if why else {}))
            text = f"{clock()} alarm {change.name} {change.state}{': ' if why else ''}{why}"
            style = "bold red" if change.state == "fired" else "green"
            self.console.print(text, style=style, highlight=False, markup=False, soft_wrap=True)

    def _why(self, change: AlarmChange) -> str:
        """The reason for a change in the user's words, if its availability would not say enough."""
        share = next(reversed(change.shares), None)
        if change.rule.within_ms is not None and share is not None:
            return f"{percent(share)} of the requests were answered within {latency(change.rule.within_ms)}"
        is_outage = change.state == "fired" and not isinstance(change.rule, ConditionRule)
        error = self.trouble.errors.get(change.zone) if change.zone in self.board.services else None
        if is_outage and error:
            return f"{change.why or f'availability {shown(share)}'}; the last error: {error}"
        return change.why

    def _told(self, change: AlarmChange) -> dict[str, object]:
        own = self.board.own or change.rule.annotations
        told = own_alarm_of(change) if own else alarm_of(change, self.board.threshold)
        if isinstance(change.rule, RefusalRule):
            error = self.trouble.refusals.get(change.zone or "", "an error")
            told["why"] = f"probes are refused with {error}" if change.state == "fired" else "probes are not refused"
        if self._alone and change.name == REGIONAL:
            told["duplicate"] = True  # of the only endpoint's own alarm
        return told

    def _say_who_is_silent(self) -> None:
        before, self._silent = self._silent, self.trouble.silent(self.board.each, self.board.windows.begin_s)
        for az in sorted(before.keys() ^ self._silent.keys()):
            self._say(self._silent.get(az, f"{self.board.each} {az} answers again"))

    def _keep(self, window: Window, *, whole: bool = True) -> None:
        if not window.sent and boot_s() - window.end_s > self.board.windows.length_s + self.board.grace_s:
            return  # the machine slept: there may be a week of these
        if whole:
            self.series.add(window, wall_of(window.end_s))
        if self.overview is not None:
            self.overview.add(window, wall_of(window.end_s))

    def _account(self) -> None:
        self.budgets = budgets(self.canary_run.run.path, read_only=self.read_only)
        if boot_s() >= self._budgets_at and any(budget.left is not None for budget in self.budgets):
            self._budgets_at = boot_s() + BUDGETS_S
            for text in self.budget_lines():
                self._say(text)

    def _say(self, text: str) -> None:
        """Print a log line, unless the live display is in use."""
        if not self.console.is_interactive:
            self.console.print(f"{clock()} {text}", highlight=False, markup=False, soft_wrap=True)

    def _picture(self) -> RenderableType:
        readings = self.overview.newest.values() if self.overview else ()
        window = next(iter(self.board.windows.unfinished(boot_s())), self.board.last)
        refusals = refusal_lines(window, self.board.each, self.trouble.refusals)
        silent = sorted(self._silent.values())[:ROWS_MAX]
        lines = [*self.warnings, *silent, *refusals, *map(source_line, readings), *self.budget_lines()]
        medians = self.overview.phases.medians() if self.overview else {}
        phases = [phases_table(medians)] if medians else []
        return Group(picture(self.board, self.operations, boot_s()), *map(Text, lines), *phases)


def clock() -> str:
    """The local time as HH:MM:SS, for log lines."""
    return time.strftime("%H:%M:%S")


def summary(run: Path, fleet: CanaryFleet, watch: CanaryWatch, overview: Overview, as_json: bool) -> None:
    share = watch.good / watch.probes if watch.probes else None
    cpu: Mapping[str, float] = {az: end["cpu_s"] for az, end in sorted(fleet.finished.items())}
    if as_json:
        changes = [{"name": c.name, "state": c.state, "az": c.zone} for c in watch.changes]
        result = {"schema": 1, "run": str(run), "probes": watch.probes, "good": watch.good, "availability": share}
        more: dict[str, object] = {
            "phases_ms": overview.phases.medians(),
            "budgets": [asdict(budget) for budget in watch.budgets],
        }
        more |= {"warnings": watch.warnings, "read_only": watch.read_only}
        print(json.dumps({**result, "alarms": changes, "refused": watch.trouble.refused, "cpu_s": cpu, **more}))
        return
    if medians := overview.phases.medians():
        watch.console.print(phases_table(medians))
    for text in watch.budget_lines():
        watch.console.print(text, highlight=False, markup=False, soft_wrap=True)
    errors = [(name, error) for name, error in sorted(watch.trouble.errors.items()) if name in watch.board.services]
    for name, error in errors[:ROWS_MAX]:
        watch.console.print(f"endpoint {name}: the last error: {error}", highlight=False, markup=False, soft_wrap=True)
    said = f"{shown(share)} good"
    if refused := watch.trouble.refused:
        refusals = ", ".join(sorted(set(watch.trouble.refusals.values())))
        said = f"{refused} refused or throttled ({refusals}), availability {shown(share)}"
    print(f"{watch.probes} probes, {said}{reads_only_mark(watch.read_only)}; every one is recorded in {run}")
