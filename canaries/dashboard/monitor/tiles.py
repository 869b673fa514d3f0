"""The present state of each endpoint, job or zone, and of each alarm that is on. Pure."""

from __future__ import annotations

import math
from collections import defaultdict
from dataclasses import dataclass
from operator import attrgetter
from typing import Any, Final, NamedTuple
from urllib.parse import quote

from canaries.alarms.evaluation import ZONE
from canaries.alarms.health import SUCCESSES_AFTER_PARTIAL
from canaries.alarms.lull import NO_TRAFFIC
from canaries.alarms.watchdog import MISSED
from canaries.dashboard.recent import Lately
from canaries.dashboard.state import PageState
from canaries.dashboard.words import each_of, local_time, since, zones_of
from canaries.dashboard.zones import certificate
from canaries.history.served import Part
from canaries.model.catalog import Entry, QuietPeriod
from canaries.model.config import SUCCESSES
from canaries.watch.maintenance import is_chosen
from reports.judges.metrics import percentile
from reports.render.picture.shares import milliseconds, shown, tone_of
from reports.render.picture.state import ShownAlarm

TONES: Final = ("bad", "warn", "none", "quiet", "good", "idle")
RECOVERING: Final = "Recovering"
CUSTOMERS: Final = "Customers fail"
NO_CUSTOMERS: Final = "No traffic"
UNVERIFIED: Final = "Unverified"
NO_REQUEST: Final = "no request since it failed; a success or an acknowledgement closes it"
TOPICS: Final = {
    "data": "Data in danger",
    "availability": "Failing",
    "latency": "Slow",
    "job": "Job failed",
    "cluster": "Cluster impaired",
    "monitor": "Monitoring impaired",
    "certificate": "Certificate expires",
}
KINDS: Final = (TOPICS["data"], CUSTOMERS, NO_CUSTOMERS, *list(TOPICS.values())[1:], "Alarm", RECOVERING, UNVERIFIED)
"""Like the tones, the worst first."""
HARMS: Final = KINDS[: KINDS.index(TOPICS["job"])]
"""What customers feel."""
JOB_WORDS: Final = {
    1.0: ("on time", "no run is overdue, and the last one has not failed"),
    0.0: ("failed", "a run is overdue, or has failed"),
    None: ("unknown", "no report has told its state yet"),
}


@dataclass(slots=True)
class Tile:
    """The present state of one endpoint, job, zone, source, route or table: its name, its status colour and one figure.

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
    is_job: bool = False
    service: str = ""
    part: Part | None = None
    """Whose requests it is about, unless they are the canaries'."""

    @property
    def path(self) -> str:
        """Of its page."""
        return path_of(self.part or self.name)


def path_of(subject: str | Part) -> str:
    if isinstance(subject, str):
        return f"endpoints/{quote(subject, safe='')}"
    return f"sources/{quote(subject.source, safe='')}" + (f"?part={quote(subject.name)}" if subject.name else "")


class RatedAlarm(NamedTuple):
    """An alarm that is on, with its tone and its words."""

    alarm: ShownAlarm
    tone: str
    what: str
    why: str

    @property
    def is_harm(self) -> bool:
        """Whether customers feel it. Of warnings, that is known only of their own."""
        return self.what in HARMS and (self.tone == "bad" or (self.tone == "warn" and bool(self.alarm.source)))

    @property
    def rank(self) -> tuple[int, int, int, float]:
        """The worst for customers comes first."""
        return not self.is_harm, TONES.index(self.tone), KINDS.index(self.what), self.alarm.began_wall


class EndpointsView:
    """Builds the dashboard's tiles, alarms and quiet periods for one moment, each with the worst first."""

    def __init__(self, state: PageState, lately: Lately, now_s: float, *, watched: bool) -> None:
        self._state, self._lately, self._now_s = state, lately, now_s
        self.now = (state.zero_wall or 0.0) + now_s
        self._times_ms: dict[str, list[float]] = defaultdict(list)
        for second in lately.seconds:
            for name, times_ms in second.probe_ms.items():
                self._times_ms[name] += times_ms
        self._entries = {name: Entry(name=name, url=state.urls.get(name, "")) for name in zones_of(state)}
        self._entries.update((entry.name, entry) for entry in state.catalog.endpoints)
        self.tiles: dict[str, Tile] = {}
        for name, entry in self._entries.items():
            labels = [f"{key}={value}" for key, value in entry.labels.items()]
            search = " ".join([name, entry.url, *labels])
            title = f"zone {name}" if each_of(state) == ZONE else entry.title or name
            self.tiles[name] = Tile(name, title, entry.group, search, is_job=entry.is_job, service=entry.service)
        self.is_watched = watched
        self.public = state.catalog.public
        self.quiet: list[dict[str, Any]] = []
        self._quiet_names: list[str] = []
        """The sources, routes, tables and places that are quiet now, by name or pattern."""
        self.alarms: list[RatedAlarm] = []
        if watched:
            self._mark_quiet()
            self.alarms = sorted(map(self._rated, [*state.firing(), *state.unverified()]), key=attrgetter("rank"))
            worst = {rated.alarm.az: rated for rated in reversed(self.alarms)}
            for name, tile in self.tiles.items():
                self._fill(tile, worst.get(name))

    def sorted_tiles(self) -> list[Tile]:
        return sorted(self.tiles.values(), key=lambda tile: (TONES.index(tile.tone), tile.title))

    def _mark_quiet(self) -> None:
        for period in self._state.catalog.quiet:
            if period.end <= self.now:
                continue
            tiles = [self.tiles[name] for name in period.endpoints if name in self.tiles]
            when = f"until {local_time(period.end, self.now)}"
            if not period.covers(self.now):
                when = f"from {local_time(period.begin, self.now)} {when}"
            else:
                self._quiet_names += [name for name in period.endpoints if name not in self.tiles]
            for tile in tiles:
                if period.covers(self.now) and tile.quiet != "maintenance":
                    tile.quiet = period.kind
            titles = {tile.name: tile.title for tile in tiles}
            others = [name for name in period.endpoints if name not in titles]
            row = {"kind": period.kind, "when": when, "reason": period.reason, "endpoints": titles, "others": others}
            self.quiet.append(row | self._origin(period))

    def _origin(self, period: QuietPeriod) -> dict[str, str]:
        """The pattern and the author of a silence that was set by hand; both are empty for the watch file's."""
        for silence in self._state.silences:
            if (silence.kind, silence.begin, silence.end) == (period.kind, period.begin, period.end):
                authors = (action.who for action in self._state.actions if action.until == period.end)
                return {"pattern": silence.endpoints[0], "who": next(authors, "")}
        return {"pattern": "", "who": ""}

    def _rated(self, alarm: ShownAlarm) -> RatedAlarm:
        if alarm.is_unverified:
            return RatedAlarm(alarm, "none", UNVERIFIED, NO_REQUEST)
        if self._is_recovering(alarm):
            tone, what, why = "warn", RECOVERING, "the latest answers are good; the alarm clears if they stay so"
        else:
            tone = "warn" if alarm.severity == "warning" else "bad"
            what, why = kind_of_trouble(alarm.name, alarm.topic, alarm.source), self._why(alarm)
        return RatedAlarm(alarm, "quiet" if self._is_quiet(alarm) else tone, what, why)

    def _is_quiet(self, alarm: ShownAlarm) -> bool:
        """Whether it was held back, or has been silenced since it paged."""
        if alarm.held:
            return True
        if alarm.topic == "data":
            return False
        if alarm.az in self.tiles:
            return bool(self.tiles[alarm.az].quiet)
        return self.is_quiet(Part(alarm.source, alarm.part)) if alarm.source else alarm.part in self._quiet_names

    def is_quiet(self, part: Part) -> bool:
        return part.source in self._quiet_names or (bool(part.name) and is_chosen(self._quiet_names, part.name, ""))

    def _is_recovering(self, alarm: ShownAlarm) -> bool:
        """Whether what an alarm is about is well again, although the alarm has not cleared yet."""
        if alarm.az not in self._state.last_probes or alarm.topic not in ("availability", "latency"):
            return False
        successes, prompt = self._state.in_a_row[alarm.az]
        return (successes if alarm.topic == "availability" else prompt) >= self._needed(alarm)

    def _needed(self, alarm: ShownAlarm) -> int:
        """The good probes in a row that show a recovery. Where only some have failed, one shows nothing."""
        share = alarm.shares[-1] if alarm.shares else None
        if share is None or share == 0:
            return len(self._state.services.steps.get(alarm.az or "", ())) or 1
        return math.ceil(min(SUCCESSES_AFTER_PARTIAL, SUCCESSES / max(1 - share, 0.01)))

    def _why(self, alarm: ShownAlarm) -> str:
        if alarm.topic == "availability" and alarm.az in self._state.errors:
            return self._state.errors[alarm.az][1]
        return self._state.cause_of(alarm) or f"{alarm.name} fires"

    def _measure(self, name: str) -> tuple[float | None, list[float]]:
        """An endpoint's recent share of right answers, and their latencies."""
        share = self._lately.probes.of_zone(name)
        if share is not None and name not in self._state.jobs:
            return share, self._times_ms[name]
        # An endpoint with a long interval of its own has no probe in most windows. Of a job, only the last one counts.
        sent_s, probe = self._state.last_probes.get(name, (0.0, None))
        if probe is None or self._now_s - sent_s > MISSED * self._entries[name].interval_s + probe.ms / 1000:
            return None, []
        if probe.outcome != "ok":
            return 0.0, []
        return 1.0, [] if name in self._state.jobs else [probe.ms]

    def _fill(self, tile: Tile, rated: RatedAlarm | None) -> None:
        tile.share, times_ms = self._measure(tile.name)
        tile.p50_ms = percentile(times_ms, 0.5)
        tile.is_failing = tile.share is not None and tile.name in self._state.trouble.failing
        tile.tone, tile.figure, tile.caption = tone_of(tile.share), shown(tile.share), "right answers"
        if tile.is_job:
            tile.figure, tile.caption = JOB_WORDS[tile.share]
            tile.word = tile.figure
        elif self._lately.probes.of_zone(tile.name) is not None:
            tile.caption += f" in the last {self._lately.said}"
        successes, _ = self._state.in_a_row.get(tile.name, (0, 0))
        if tile.tone in ("bad", "warn"):  # red is for alarms, and what is over is in the strip
            tile.tone = "warn" if successes < SUCCESSES else "good"
        if tile.quiet:
            tile.tone = "quiet"
        if rated is not None:
            tile.tone = rated.tone
        if tile.is_job:
            return
        if rated is not None:
            self._show_alarm(tile, rated.alarm, percentile(times_ms, 0.99))
        elif tile.tone == "warn":
            tile.word = f"{tile.figure} up"

    def _show_alarm(self, tile: Tile, alarm: ShownAlarm, p99_ms: float | None) -> None:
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
        elif tile.is_failing:
            tile.figure, tile.caption = "down", f"since {since(alarm.began_wall, self.now)}"
        elif tile.share is not None:
            tile.word = f"{tile.figure} up"


def kind_of_trouble(alarm: str, topic: str, source: str) -> str:
    if not source or topic == "latency":
        return TOPICS.get(topic, "Alarm")
    return NO_CUSTOMERS if alarm.startswith(NO_TRAFFIC) else CUSTOMERS
