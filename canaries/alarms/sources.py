"""The alarms on what customers see, as sources have counted it, and the words for what is wrong with them. Pure."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from canaries.alarms.evaluation import Alarm, AlarmChange, Rule
from canaries.alarms.traffic import PARTS, WINDOW_MAX_S, RuleAlarms, ServiceRule
from canaries.alarms.watchdog import SwitchedAlarm
from canaries.sources.comparison import RecentRequests, diagnosis, dissent
from canaries.sources.counts import Selection, SourceReading
from reports.phrases import percent, span

PREFIX: Final = "cfa-source-"
NO_TRAFFIC: Final = "no-traffic-"


class WatchedSource(NamedTuple):
    """What the alarms need to know of a source."""

    name: str
    service: str = ""
    has_alarms: bool = False
    """Whether it has the built-in ones."""
    no_traffic_s: float | None = None
    needs_requests: bool = False
    """Whether it is silent, and not just idle, while it counts no request."""

    def rules(self, threshold: float) -> list[Rule]:
        """The built-in rules: one for the service, and one with an alarm for each table or route."""
        if not self.has_alarms:
            return []
        name = PREFIX + self.name
        return [
            ServiceRule(name, None, threshold, selection=Selection(self.name)),
            Rule(name, None, threshold, selection=Selection(self.name, by=PARTS)),
        ]

    def is_about(self, service: str) -> bool:
        """Whether it may see the same outages as something of this service."""
        return not self.service or not service or self.service == service


class SourceAlarms:
    """Evaluates the built-in rules of ``sources``, and those ``rules`` of the user's that have a selection.

    ``window_s`` is the canaries'. ``canaries_fail`` says for a service whether they do; None if it has none.
    """

    def __init__(
        self,
        sources: Sequence[WatchedSource],
        rules: Iterable[Rule],
        now_s: float,
        *,
        window_s: float,
        threshold: float,
        canaries_fail: Callable[[WatchedSource], bool | None],
        earlier: SourceAlarms | None = None,
    ) -> None:
        self.sources = {source.name: source for source in sources}
        self.window_s = min(window_s, WINDOW_MAX_S)
        self._threshold = threshold
        self._canaries_fail = canaries_fail
        own = [rule for rule in rules if rule.selection is not None]
        replaced = {rule.name for rule in own}
        built_in = [rule for source in sources for rule in source.rules(threshold) if rule.name not in replaced]
        self.rules = [RuleAlarms(rule, self.window_s, now_s, self.service_of(rule)) for rule in (*built_in, *own)]
        self._recent = {name: RecentRequests() for name in self.sources}
        self._no_traffic = {source.name: _no_traffic_alarm(source) for source in sources if source.no_traffic_s}
        self.idle_s = dict.fromkeys(self.sources, 0.0)
        """For how long each has been readable without a customer."""
        self.unseen_s = dict.fromkeys(self.sources, 0.0)
        """And without any request, not even of the canaries."""
        if earlier is not None:  # a reload changes neither sources nor their rules
            self.rules, self._recent = earlier.rules, earlier._recent
            self._no_traffic, self.idle_s, self.unseen_s = earlier._no_traffic, earlier.idle_s, earlier.unseen_s

    def __iter__(self) -> Iterator[Alarm]:
        yield from self._no_traffic.values()
        for alarms in self.rules:
            yield from alarms

    def service_of(self, rule: Rule) -> str:
        """That of a rule's source, if the user has named one."""
        source = self.sources.get(rule.selection.source) if rule.selection else None
        return source.service if source else ""

    def resume(self, firing: Iterable[str], now_s: float) -> None:
        """Go on with those of these alarms that are about sources."""
        for name in firing:
            makers = [one for one in self.rules if one.can_make(name) and one.selection.source in self.sources]
            if makers:
                maker = max(makers, key=lambda alarms: len(alarms.rule.name))
                maker.add(name, {}, now_s).firing = True
            for alarm in self._no_traffic.values():
                alarm.firing |= alarm.rule.name == name

    def take(self, reading: SourceReading) -> list[AlarmChange]:
        """Take a source's next reading, which has customers' requests only."""
        self._recent[reading.source].add(reading)
        if reading.problem or (reading.counts.earlier and not reading.counts):
            return []
        changes = self._follow_traffic(reading)
        for alarms in self.rules:
            if alarms.selection.source == reading.source:
                changes += alarms.take(reading.counts, reading.end_s - reading.window_s, reading.end_s)
        return list(map(self._explained, changes))

    def _follow_traffic(self, reading: SourceReading) -> list[AlarmChange]:
        name, begin_s = reading.source, reading.end_s - reading.window_s
        self.idle_s[name] = 0.0 if reading.counts else self.idle_s[name] + reading.window_s
        self.unseen_s[name] = 0.0 if reading.counts or reading.counts.probes else self.unseen_s[name] + reading.window_s
        alarm, limit_s = self._no_traffic.get(name), self.sources[name].no_traffic_s or math.inf
        if alarm is None:
            return []
        if reading.counts:
            changes = alarm.switch(False, reading.end_s, "customers send requests again")
            return [change._replace(ended_s=begin_s) for change in changes]
        if self.idle_s[name] < limit_s:
            return []
        changes = alarm.switch(True, reading.end_s, f"source {name} has seen no customer for {span(limit_s)}")
        return [change._replace(began_s=reading.end_s - self.idle_s[name]) for change in changes]

    def _explained(self, change: AlarmChange) -> AlarmChange:
        selection, shares = change.rule.selection, [share for share in change.shares if share is not None]
        if change.state == "cleared" or change.why or selection is None:
            return change
        if not shares or shares[-1] != change.shares[-1]:
            return change._replace(why=f"source {selection.source} has no requests for it")
        is_of_one = "table" in selection.by or "route" in selection.by
        subjects = [] if is_of_one else self._recent[selection.source].failing(change.rule.threshold, selection)
        words = self._diagnosis(selection.source, subjects or selection.subjects)
        return change._replace(why=f"availability {percent(shares[-1])}; {words}")

    def _diagnosis(self, name: str, subjects: list[str]) -> str:
        source = self.sources[name]
        return diagnosis(name, subjects, self._recent_about(source.service), self._canaries_fail(source))

    def _recent_about(self, service: str) -> dict[str, RecentRequests]:
        return {name: self._recent[name] for name, source in self.sources.items() if source.is_about(service)}

    def dissent(self, service: str) -> str:
        """What the sources say against canaries that fail at a service; empty if they say nothing."""
        return dissent(self._recent_about(service))

    def complaints(self) -> dict[str, str]:
        """By source, whose requests fail now, whether or not that fires an alarm."""
        failing = {name: recent.failing(self._threshold) for name, recent in self._recent.items() if recent.is_readable}
        return {name: self._diagnosis(name, subjects) for name, subjects in failing.items() if subjects}

    def end(self, name: str, ended_s: float, now_s: float) -> list[AlarmChange]:
        """Clear an alarm that was part of an outage, unless its requests have failed since that ended."""
        return [change for alarms in self.rules for change in alarms.end(name, ended_s, now_s)]


def _no_traffic_alarm(source: WatchedSource) -> SwitchedAlarm:
    labels = {"source": source.name}
    return SwitchedAlarm(Rule(NO_TRAFFIC + source.name, None, 0.0, labels=labels, selection=Selection(source.name)))
