"""Evaluates one rule on the requests of customers. Pure.

Canaries send evenly, but a route may get two requests a minute or two thousand a second. So a window of a source begins
with an error, and stays open until it has enough requests to tell a stray error from an outage.
"""

from __future__ import annotations

import math
from collections import defaultdict, deque
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from typing import Final

from canaries.alarms.availability import Window
from canaries.alarms.evaluation import NEEDED, Alarm, AlarmChange, BurnRate, Rule, alarms_for
from canaries.alarms.runs import RUNS_KEPT
from canaries.alarms.stretch import EPSILON_S
from canaries.sources.counts import Counts, Labels, Requests, Selection, together
from reports.phrases import span

WINDOW_MAX_S: Final = 30.0
"""A source's window lasts so long, or as long as the canaries' if that is shorter."""
ERRORS_MIN: Final = 3
"""A window with fewer is not bad."""
IDLE_S: Final = 3600.0
"""What has had no request for so long is forgotten, and so is a window that has stayed open for so long."""
ALARMS_MAX: Final = 1000
"""Of one rule."""
PARTS: Final = ("service", "table", "route")
"""The labels by which requests have a built-in alarm of their own."""


@dataclass(frozen=True, slots=True)
class ServiceRule(Rule):
    """An alarm rule on all of a source's requests but those of its worst table or route, which has its own alarm."""


class _OpenWindow:
    """The requests since a window began, by table or route."""

    def __init__(self, begin_s: float) -> None:
        self.begin_s = begin_s
        self.requests: dict[str, Requests] = {}
        self.failing: tuple[float, float] | None = None

    def add(self, requests: Mapping[str, Requests], begin_s: float, end_s: float, threshold: float) -> None:
        for name, more in requests.items():
            self.requests[name] = together([self.requests.get(name, Requests()), more])
        share = together(requests.values()).availability
        if share is not None and share < threshold:
            self.failing = (self.failing[0] if self.failing else begin_s, end_s)

    def without_worst(self) -> Requests:
        failing = [name for name, requests in self.requests.items() if name and requests.server_error]
        worst = max(failing, key=lambda name: self.requests[name].server_error, default=None)
        return together(requests for name, requests in self.requests.items() if name != worst)


class _FailingSpans:
    """The latest times in which each reading that had requests was under a rule's threshold."""

    def __init__(self, rule: Rule) -> None:
        self._threshold = rule.threshold
        # A burn rate passes its threshold some time after the first failure, and stays above it after the last.
        self._reach_s = rule.short_s if isinstance(rule, BurnRate) else 0.0
        self._spans: deque[tuple[float, float]] = deque(maxlen=RUNS_KEPT)
        self._is_failing = False

    def add(self, share: float | None, begin_s: float, end_s: float) -> None:
        if share is None:
            return
        was_failing, self._is_failing = self._is_failing, share < self._threshold
        if self._is_failing:
            self._spans.append((self._spans.pop()[0] if was_failing else begin_s, end_s))

    def timed(self, change: AlarmChange) -> AlarmChange:
        """A change with the times of the failures themselves: the first and the last may lie in no bad window."""
        if change.began_s is not None:
            begins_s = [begin_s for begin_s, end_s in self._spans if end_s > change.began_s - self._reach_s]
            has_lost_spans = len(begins_s) == RUNS_KEPT
            return change._replace(began_s=min(begins_s)) if begins_s and not has_lost_spans else change
        if change.ended_s is not None:
            ends_s = [end_s for begin_s, end_s in self._spans if begin_s < change.ended_s <= end_s + self._reach_s]
            return change._replace(ended_s=max(ends_s, default=change.ended_s))
        return change


class TrafficAlarm:
    """Cuts some of a source's requests into windows for one alarm."""

    def __init__(self, rule: Rule, window_s: float, now_s: float) -> None:
        (self.alarm,) = alarms_for([rule])
        self.used_s = now_s
        """When its last requests came."""
        self.failed_s = -math.inf
        """When the span of its last error began."""
        self._window_s = window_s
        self._window: _OpenWindow | None = None
        self._failing = _FailingSpans(rule)

    def take(self, requests: Mapping[str, Requests], begin_s: float, end_s: float) -> list[AlarmChange]:
        """Take the requests of the next span of time, by table or route."""
        rule = self.alarm.rule
        window = self._window = self._window or _OpenWindow(begin_s)
        newest = together(requests.values())
        window.add(requests, begin_s, end_s, rule.threshold)
        self._failing.add(newest.availability, begin_s, end_s)
        if newest.server_error:
            self.failed_s = begin_s
        if requests:
            self.used_s = end_s
        elif self.is_idle(end_s):
            changes = self.alarm.switch(False, end_s, f"it has had no request for {span(IDLE_S)}")
            return [change._replace(ended_s=self.used_s) for change in changes]

        everything = together(window.requests.values())
        if not everything.server_error and self._waits_for_an_error():
            self._window = None
            return []
        counted = window.without_worst() if isinstance(rule, ServiceRule) else everything
        length_s = end_s - window.begin_s
        if length_s < self._window_s - EPSILON_S:
            return []
        if not self._is_conclusive(counted):
            is_explained = everything.server_error and not counted.total
            is_end_of_outage = newest.availability == 1 and self._was_down()
            if is_explained or is_end_of_outage or length_s >= IDLE_S:
                self._window = None
            return []

        self._window = None
        judged = Window(window.begin_s, end_s, failing=window.failing)
        sent, failed = round(counted.total), round(counted.server_error)
        judged.put(("", "", ""), sent, sent - failed)
        change = self.alarm.take(judged)
        return [] if change is None else [self._failing.timed(change)]

    def is_idle(self, now_s: float) -> bool:
        return now_s - self.used_s >= IDLE_S and self.alarm.rule.missing == "keep"

    def _was_down(self) -> bool:
        """Whether the last windows were bad. Their outage's last errors must not keep the next one open."""
        shares = self.alarm.shares[-NEEDED:]
        return self.alarm.firing and all(share is not None and share < self.alarm.rule.threshold for share in shares)

    def _waits_for_an_error(self) -> bool:
        """Whether a window without errors would change nothing."""
        rule = self.alarm.rule
        return self.alarm.is_calm and rule.missing == "keep" and not isinstance(rule, BurnRate)

    def _is_conclusive(self, requests: Requests) -> bool:
        rule, share = self.alarm.rule, requests.availability
        if share is None:
            return rule.missing != "keep"
        if requests.total < rule.min_probes:
            return False
        return share >= rule.threshold or round(requests.server_error) >= ERRORS_MIN


class RuleAlarms:
    """The alarms of one rule on a source: one in all, or one for each group that has requests.

    ``service`` is the source's own.
    """

    def __init__(self, rule: Rule, window_s: float, now_s: float, service: str = "") -> None:
        assert rule.selection is not None
        self._service = service
        self.rule = rule
        self.selection: Selection = rule.selection
        self._window_s = window_s
        self._alarms: dict[str, TrafficAlarm] = {}
        if not self.selection.by:
            self.add(rule.name, {}, now_s)

    def __iter__(self) -> Iterator[Alarm]:
        return (one.alarm for one in self._alarms.values())

    @property
    def firing(self) -> bool:
        return any(alarm.firing for alarm in self)

    def can_make(self, name: str) -> bool:
        """Whether an alarm of this name may be one of this rule's."""
        return name.startswith(f"{self.rule.name}-") if self.selection.by else name == self.rule.name

    def add(self, name: str, group: Mapping[str, str], now_s: float) -> Alarm:
        """The alarm of this name, which is made if it is new. ``group`` has its labels."""
        if name not in self._alarms:
            only = {**self.selection.only, **{label: (value,) for label, value in group.items()}}
            labels = {"source": self.selection.source, **group, **self.rule.labels}
            rule = replace(self.rule, name=name, labels=labels, selection=replace(self.selection, only=only))
            self._alarms[name] = TrafficAlarm(rule, self._window_s, now_s)
        return self._alarms[name].alarm

    def take(self, counts: Counts, begin_s: float, end_s: float) -> list[AlarmChange]:
        """Take the source's requests of the next span of time."""
        by_alarm: dict[str, dict[str, Requests]] = defaultdict(dict)
        for labels, requests in counts.items():
            if name := self._alarm_of(labels, end_s):
                part = "/".join(filter(None, (getattr(labels, label) for label in PARTS)))
                by_alarm[name][part] = together([by_alarm[name].get(part, Requests()), requests])
        changes = []
        for name, alarm in list(self._alarms.items()):
            changes += alarm.take(by_alarm.get(name, {}), begin_s, end_s)
            if self.selection.by and alarm.is_idle(end_s):
                del self._alarms[name]
        return changes

    def end(self, name: str, ended_s: float, now_s: float) -> list[AlarmChange]:
        """Clear one of its alarms, and forget its windows, if none of its requests has failed after ``ended_s``."""
        one = self._alarms.get(name)
        if one is None or one.failed_s > ended_s:
            return []
        self._alarms[name] = TrafficAlarm(one.alarm.rule, self._window_s, one.used_s)
        return [change._replace(ended_s=ended_s) for change in one.alarm.switch(False, now_s, "")]

    def _alarm_of(self, labels: Labels, now_s: float) -> str:
        """The name of the alarm that judges these requests; empty if none does."""
        if not self.selection.takes(labels):
            return ""
        if not self.selection.by:
            return self.rule.name
        group = self.selection.group_of(labels)
        suffix = self._name_of(group)
        name = f"{self.rule.name}-{suffix}"
        if not suffix or (name not in self._alarms and len(self._alarms) >= ALARMS_MAX):
            return ""
        self.add(name, group, now_s)
        return name

    def _name_of(self, group: Mapping[str, str]) -> str:
        """A group's part of an alarm's name. The service is left out where the source has no other."""
        values = dict(group)
        if len(values) > 1 and values.get("service") in (self.selection.source, self._service):
            del values["service"]
        return "-".join(dict.fromkeys(values.values()))
