"""What is wrong with each endpoint, since when, and why: the dashboard's data for canaries at endpoints. Pure."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, Final

from canaries.alarms.evaluation import REGIONAL
from canaries.alarms.health import SUCCESSES_AFTER_PARTIAL
from canaries.alarms.watchdog import MISSED
from canaries.config import SUCCESSES
from canaries.dashboard.recent import Lately
from canaries.dashboard.state import PageState
from canaries.dashboard.words import local_time, zones_of
from canaries.dashboard.zones import certificate
from canaries.history.catalog import Entry, QuietPeriod
from reports.metrics import percentile
from reports.phrases import ago, shortened
from reports.render.picture.shares import milliseconds, shown, tone_of
from reports.render.picture.state import AlarmState

TONES: Final = ("bad", "warn", "none", "quiet", "good")
RECOVERING: Final = "Recovering"
CUSTOMERS: Final = "Customers fail"
TOPICS: Final = {
    "data": "Data in danger",
    "availability": "Failing",
    "monitor": "Monitoring impaired",
    "latency": "Slow",
    "certificate": "Certificate expires",
}
"""Like the tones, the worst first."""


@dataclass(slots=True)
class Tile:
    """The present state of one watched endpoint: its name, its status colour and one figure.

    ``figure`` is the one that its worst alarm is about.
    """

    name: str
    title: str
    group: str
    search: str
    share: float | None = None
    tone: str = "none"
    figure: str = "–"
    caption: str = "not watched"
    quiet: str = ""
    """``maintenance`` or ``silence``, while one covers it."""
    is_recovering: bool = False
    is_failing: bool = False
    """Whether its latest probe has failed."""
    word: str = ""
    """What its row says, where the figure does not speak for itself."""
    p50_ms: float | None = None


@dataclass(slots=True)
class Problem:
    """An entry in the dashboard's list of problems: the firing alarms that have the same topic and cause.

    Those on the monitor or on all endpoints have no ``endpoints``.
    """

    tone: str
    what: str
    why: str
    since: str
    endpoints: dict[str, str]
    """Their titles by name."""
    unacknowledged: list[str]
    """The names of those of its alarms that nobody has acknowledged since they fired."""
    acknowledged: str
    """Who has acknowledged the others, and when."""
    scope: str
    """The endpoint, group or source whose silence would cover it; empty if there is none."""


class EndpointsView:
    """Builds the dashboard's endpoint tiles, problems and quiet periods for one moment, each with the worst first."""

    def __init__(self, state: PageState, lately: Lately, now_s: float, *, watched: bool) -> None:
        self._state, self._lately, self._now_s = state, lately, now_s
        self.now = (state.zero_wall or 0.0) + now_s
        self._acknowledgements = {action.subject: action for action in state.actions if action.kind == "acknowledge"}
        self._times_ms: dict[str, list[float]] = defaultdict(list)
        for second in lately.seconds:
            for name, times_ms in second.probe_ms.items():
                self._times_ms[name] += times_ms
        self._entries = {name: Entry(name=name, url=state.urls.get(name, "")) for name in zones_of(state)}
        self._entries.update((entry.name, entry) for entry in state.catalog.endpoints)
        self.tiles: dict[str, Tile] = {}
        for name, entry in self._entries.items():
            labels = [f"{key}={value}" for key, value in entry.labels.items()]
            self.tiles[name] = Tile(name, entry.title or name, entry.group, " ".join([name, entry.url, *labels]))
        self.quiet: list[dict[str, Any]] = []
        self.alarms: list[AlarmState] = []
        if watched:
            self._mark_quiet()
            self.alarms = sorted(state.firing(), key=self._rank)
            worst = {alarm.az: alarm for alarm in reversed(self.alarms)}
            for name, tile in self.tiles.items():
                self._fill(tile, worst.get(name))
        self.problems = self.problems_of(self.alarms)

    def sorted_tiles(self) -> list[Tile]:
        return sorted(self.tiles.values(), key=lambda tile: (TONES.index(tile.tone), tile.title))

    def problems_of(self, alarms: Sequence[AlarmState]) -> list[Problem]:
        """Sum up alarms, so that 500 endpoints that fail for one reason make one problem."""
        failing = [alarm for alarm in alarms if alarm.az and alarm.topic == "availability"]
        alike = defaultdict(list)
        for alarm in alarms:
            # The alarm on all endpoints together adds nothing to the alarm of the one that fails.
            if alarm.name != REGIONAL or not failing:
                alike[self._kind(alarm)].append(alarm)
        if failing:  # but it is acknowledged with that one, or its reminders would go on
            alike[self._kind(failing[0])] += [alarm for alarm in alarms if alarm.name == REGIONAL]
        return [self._problem(*kind, members) for kind, members in alike.items()]

    def _kind(self, alarm: AlarmState) -> tuple[str, str, str]:
        return self._tone(alarm), self._what(alarm), self._why(alarm)

    def _problem(self, tone: str, what: str, why: str, alarms: Sequence[AlarmState]) -> Problem:
        began = alarms[0].began_wall
        since = f"{local_time(began, self.now)} ({ago(max(0.0, self.now - began))})"
        tiles = {alarm.az: self.tiles[alarm.az] for alarm in alarms if alarm.az in self.tiles}
        unacknowledged, times = [], {}
        for alarm in alarms:
            action = self._acknowledgements.get(alarm.name)
            if action is None or action.at < alarm.since_wall:
                unacknowledged.append(alarm.name)
            else:
                times[action.who] = action.at
        acknowledged = ""
        if times:
            acknowledged = f"{shortened(list(times))} at {local_time(max(times.values()), self.now, '%H:%M')}"
        titles = {name: tile.title for name, tile in tiles.items()}
        scope = _scope_of(list(tiles.values())) or alarms[0].source
        return Problem(tone, what, why, since, titles, unacknowledged, acknowledged, scope)

    def _mark_quiet(self) -> None:
        for period in self._state.catalog.quiet:
            if period.end <= self.now:
                continue
            tiles = [self.tiles[name] for name in period.endpoints if name in self.tiles]
            when = f"until {local_time(period.end, self.now)}"
            if not period.covers(self.now):
                when = f"from {local_time(period.begin, self.now)} {when}"
            for tile in tiles:
                if period.covers(self.now) and tile.quiet != "maintenance":
                    tile.quiet = period.kind
            titles = {tile.name: tile.title for tile in tiles}
            row = {"kind": period.kind, "when": when, "reason": period.reason, "endpoints": titles}
            self.quiet.append(row | self._origin(period))

    def _origin(self, period: QuietPeriod) -> dict[str, str]:
        """The pattern and the author of a silence that was set by hand; both are empty for the watch file's."""
        for silence in self._state.silences:
            if (silence.kind, silence.begin, silence.end) == (period.kind, period.begin, period.end):
                authors = (action.who for action in self._state.actions if action.until == period.end)
                return {"pattern": silence.endpoints[0], "who": next(authors, "")}
        return {"pattern": "", "who": ""}

    def _tone(self, alarm: AlarmState) -> str:
        tile = self.tiles.get(alarm.az or "")
        if alarm.held or (tile and tile.quiet and alarm.topic != "data"):
            return "quiet"
        return "warn" if alarm.severity == "warning" or self._is_recovering(alarm) else "bad"

    def _what(self, alarm: AlarmState) -> str:
        if self._is_recovering(alarm):
            return RECOVERING
        return CUSTOMERS if alarm.source else TOPICS.get(alarm.topic, "Alarm")

    def _is_recovering(self, alarm: AlarmState) -> bool:
        """Whether what an alarm is about is well again, although the alarm has not cleared yet."""
        if alarm.az not in self._state.last_probes or alarm.topic not in ("availability", "latency"):
            return False
        successes, prompt = self._state.in_a_row[alarm.az]
        return (successes if alarm.topic == "availability" else prompt) >= self._needed(alarm)

    def _needed(self, alarm: AlarmState) -> int:
        """The good probes in a row that show a recovery. Where only some have failed, one shows nothing."""
        share = alarm.shares[-1] if alarm.shares else None
        if share is None or share == 0:
            return len(self._state.services.steps.get(alarm.az or "", ())) or 1
        return math.ceil(min(SUCCESSES_AFTER_PARTIAL, SUCCESSES / max(1 - share, 0.01)))

    def _rank(self, alarm: AlarmState) -> tuple[int, int, float]:
        rank = len(TOPICS) + 1 if self._is_recovering(alarm) else [*TOPICS, alarm.topic].index(alarm.topic)
        return TONES.index(self._tone(alarm)), rank, alarm.began_wall

    def _why(self, alarm: AlarmState) -> str:
        if self._is_recovering(alarm):
            return "the latest answers are good; the alarm clears if they stay so"
        if alarm.topic == "availability" and alarm.az in self._state.errors:
            return self._state.errors[alarm.az][1]
        return alarm.why or f"{alarm.name} fires"

    def _measure(self, name: str) -> tuple[float | None, list[float]]:
        """An endpoint's recent share of right answers, and their latencies."""
        share = self._lately.probes.of_zone(name)
        if share is not None:
            return share, self._times_ms[name]
        # An endpoint with a long interval of its own has no probe in most windows.
        sent_s, probe = self._state.last_probes.get(name, (0.0, None))
        if probe is None or self._now_s - sent_s > MISSED * self._entries[name].interval_s + probe.ms / 1000:
            return None, []
        if probe.outcome != "ok":
            return 0.0, []
        return 1.0, [probe.ms]

    def _fill(self, tile: Tile, alarm: AlarmState | None) -> None:
        tile.share, times_ms = self._measure(tile.name)
        tile.p50_ms = percentile(times_ms, 0.5)
        tile.is_failing = tile.share is not None and tile.name in self._state.trouble.failing
        tile.tone, tile.figure, tile.caption = tone_of(tile.share), shown(tile.share), "right answers"
        if self._lately.probes.of_zone(tile.name) is not None:
            tile.caption += f" in the last {self._lately.said}"
        if tile.tone == "bad":  # red is for alarms
            tile.tone = "warn"
        if tile.quiet:
            tile.tone = "quiet"
        if alarm is not None:
            self._show_alarm(tile, alarm, percentile(times_ms, 0.99))
        elif tile.share not in (None, 1):
            tile.word = f"{tile.figure} up"

    def _show_alarm(self, tile: Tile, alarm: AlarmState, p99_ms: float | None) -> None:
        tile.tone = self._tone(alarm)
        if self._is_recovering(alarm):
            tile.figure, tile.caption, tile.is_recovering = "recovering", "its alarm has not cleared yet", True
        elif alarm.topic == "latency":
            tile.figure, tile.caption = milliseconds(p99_ms), "latency (p99)"
            tile.word = "slow"
            if objective_ms := self._entries[tile.name].latency_ms:
                tile.caption += f"; the objective is {milliseconds(objective_ms)}"
        elif alarm.topic == "certificate":
            tile.figure = certificate(self._state, tile.name, self._now_s) or "expires"
            tile.caption, tile.word = "left on its certificate", "certificate"
        elif alarm.topic != "availability":
            tile.figure, tile.caption = alarm.name.removesuffix(f"-{tile.name}").replace("-", " "), ""
        elif tile.share == 1:
            tile.figure, tile.caption = "alarm", "although the last answers were right"
        elif tile.share is not None:
            tile.word = "down" if tile.is_failing else f"{tile.figure} up"


def _scope_of(tiles: Sequence[Tile]) -> str:
    """The name of the only endpoint, or the group that all are in; otherwise empty."""
    if len(tiles) == 1:
        return tiles[0].name
    groups = {tile.group for tile in tiles}
    return groups.pop() if len(groups) == 1 else ""
