"""Turns the changes of alarms into events and incidents, and holds back those for which nobody is to be paged."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

from canaries.alarms.board import AlarmBoard, alarm_of, own_alarm_of
from canaries.alarms.evaluation import REGIONAL, ZONE, AlarmChange, Composite, RefusalRule, Rule, SlowRule
from canaries.conditions import ConditionRule
from canaries.history.catalog import Entry
from canaries.history.incidents import Incident, Incidents, Topic
from canaries.monitor.canary_run import CanaryRun, unfinished
from canaries.monitor.display import shown
from canaries.monitor.excuses import Excuses, explains
from canaries.notify.labelling import labels_of, severity_of
from canaries.trouble import Trouble
from reports.phrases import latency, percent, shortened

Fields = dict[str, Any]
PAGE_DELAY_MAX_S = 60.0


class Announcer:
    """Announces the changes of alarms as events and incidents, and holds back those that are to page nobody.

    ``say`` prints a line in a style; ``now`` gives Unix seconds. :meth:`watch` comes first.
    """

    def __init__(
        self,
        canary_run: CanaryRun,
        incidents: Incidents,
        excuses: Excuses,
        trouble: Trouble,
        say: Callable[[str, str], None],
        now: Callable[[], float] = time.time,
    ) -> None:
        self._run = canary_run
        self._incidents = incidents
        self._excuses = excuses
        self._trouble = trouble
        self._say = say
        self._now = now
        self.firing: dict[str, Incident] = {}
        self.held: dict[str, Fields] = {}
        """The events of the alarms that fire without a page."""
        self._muted: list[str] = []

    def watch(self, board: AlarmBoard) -> None:
        self._board = board
        self._rules = {alarm.rule.name: alarm.rule for alarm in board.alarms}
        self._own = {alarm.rule.name for alarm in board.watchdog.alarms} if board.watchdog else set()

    def resume(self, recorded: Sequence[Incident]) -> None:
        """Go on with the alarms that earlier canaries left firing. ``recorded`` are their open incidents."""
        logged = {event["name"]: event for event in unfinished(self._run.remembered("alarm"))}
        for name in self._board.firing():
            event = logged.get(name, {})
            self._open_incident(self._rules[name], event.get("why", ""), event.get("wall", self._now()))
            if event.get("held"):
                omitted = ("event", "t", "boot", "wall", "held")
                self.held[name] = {key: value for key, value in event.items() if key not in omitted}
        for incident in recorded:
            if incident.name not in self.firing:
                self._close_incident(incident.name)

    def announce(self, changes: Sequence[AlarmChange]) -> None:
        """Announce the changes of one look at the board."""
        more_within_s = self._more_within_s() if changes else {}
        for change in changes:
            self._announce(change, more_within_s.get(change.state))

    def _more_within_s(self) -> dict[str, float]:
        """By state, how soon the alarms of other endpoints are likely to follow, so that people get one message."""
        services = self._board.services
        rules = (self._rules[name] for name in self._board.firing())
        alarmed = {rule.zone for rule in rules if self._topic(rule) == "availability"} & services.keys()
        failing = self._trouble.failing & services.keys()
        within_s = {}
        if not_yet_alarmed := failing - alarmed:  # probes are spread over their interval
            interval_s = max(services[name].interval_s for name in not_yet_alarmed)
            within_s["fired"] = min(interval_s, PAGE_DELAY_MAX_S)
        if alarmed - failing:  # the end of a window may lie between two recoveries
            within_s["cleared"] = self._board.windows.length_s
        return within_s

    def _announce(self, change: AlarmChange, more_within_s: float | None) -> None:
        rule, why = change.rule, self._why(change)
        fields = self._fields(change) | ({"why": why} if why else {})
        if more_within_s and self._topic(rule) in ("availability", "latency"):
            fields["more_within_s"] = more_within_s
        if change.state == "cleared":
            self._close_incident(rule.name)
        else:
            self._open_incident(rule, fields.get("why", ""), self._now())
            if game_day := self._game_day_of(rule):
                fields["game_day"] = game_day
            if self._is_held(rule):
                self.held[rule.name] = fields
                fields = fields | {"held": True}
        self._emit(fields, why)

    def withdraw(self, name: str, why: str) -> None:
        """Clear an alarm that nothing else would ever clear."""
        self._close_incident(name)
        self._emit({"name": name, "state": "cleared", "why": why}, why)

    def review(self) -> None:
        """Page for the held alarms that have lost their excuse, and stop reminders of those that have got one."""
        for name in list(self.held):
            if not self._is_held(self._rules[name]):
                fields = self.held.pop(name)
                self._run.backlog.write(partial(self._incidents.add_alarm, self.firing[name]))
                self._emit(fields, fields.get("why", ""))
        paged = self.firing.keys() - self.held if self._excuses.quiet else set()
        muted = sorted(name for name in paged if self._is_held(self._rules[name]))
        if muted != self._muted:
            self._muted = muted
            self._run.emit("muted", alarms=muted)

    def _emit(self, fields: Fields, why: str) -> None:
        self._run.emit("alarm", **fields)
        text = f"alarm {fields['name']} {fields['state']}"
        style = "bold red" if fields["state"] == "fired" else "green"
        if fields.get("held"):
            text, style = f"{text}, but is silenced", "yellow"
        self._say(f"{text}: {why}" if why else text, style)

    def _open_incident(self, rule: Rule, why: str, at: float) -> None:
        severity = severity_of(rule, self._entry(rule))
        incident = Incident(rule.zone or "", at, rule.name, self._topic(rule), severity, why)
        self.firing[rule.name] = incident
        # Customers would later take it for an outage.
        is_planned = self._excuses.is_in_maintenance(incident.endpoint, at) and self._is_held(rule)
        if not is_planned:
            self._run.backlog.write(partial(self._incidents.add_alarm, incident))

    def _close_incident(self, name: str) -> None:
        self.firing.pop(name, None)
        self.held.pop(name, None)
        self._run.backlog.write(partial(self._incidents.clear_alarm, name, self._now()))

    # What an alarm says.

    def _fields(self, change: AlarmChange) -> Fields:
        board, rule = self._board, change.rule
        is_custom = rule.annotations or (board.own and rule.name not in board.built_in)
        fields = own_alarm_of(change) if is_custom else alarm_of(change, board.threshold)
        entry = self._entry(rule)
        fields |= {"severity": severity_of(rule, entry), "topic": self._topic(rule)}
        if labels := labels_of(rule, entry):
            fields["labels"] = labels
        if board.each != ZONE and entry is not None:
            fields |= {"endpoint": entry.name, "title": entry.title}
        if isinstance(rule, RefusalRule):
            error = self._trouble.refusals.get(change.zone or "", "an error")
            fields["why"] = f"probes are refused with {error}" if change.state == "fired" else "probes are not refused"
        if rule.name == REGIONAL and len(board.zones) == 1 and len(board.built_in) == 2:
            fields["duplicate"] = True  # of the only endpoint's own alarm
        return fields

    def _entry(self, rule: Rule) -> Entry | None:
        return self._excuses.entries.get(rule.zone or "")

    def _topic(self, rule: Rule) -> Topic:
        if isinstance(rule, ConditionRule):
            topics: dict[str, Topic] = {"data": "data", "certificate": "certificate"}
            return topics.get(rule.name.partition("-")[0], "monitor")
        if rule.name in self._own or isinstance(rule, RefusalRule):
            return "monitor"
        return "availability" if _limit_ms(rule) is None else "latency"

    def _why(self, change: AlarmChange) -> str:
        """The reason for a change in the user's words, if its availability would not say enough."""
        board, limit_ms = self._board, _limit_ms(change.rule)
        share = next(reversed(change.shares), None)
        if limit_ms is not None and share is not None:
            return f"{percent(share)} of the requests were answered within {latency(limit_ms)}"
        if change.state == "cleared" or self._topic(change.rule) != "availability":
            return change.why
        figure = change.why or f"availability {shown(share)}"
        if change.zone in board.services and (error := self._trouble.errors.get(change.zone or "")):
            return f"{figure}; the last error: {error}"
        if change.rule.name == REGIONAL and (failing := self._failing_services()):
            return f"{figure}; failing: {shortened(failing)}"
        return change.why

    def _failing_services(self) -> list[str]:
        counts = self._board.last.counts if self._board.last else {}
        failing = {name for (_, name), count in counts.items() if count.good < count.sent}
        return sorted(failing.intersection(self._board.services))

    # Who is paged.

    def _scope(self, rule: Rule) -> list[str]:
        names = [rule.zone] if rule.zone else rule.zones or self._board.zones
        return [name for name in names if name in self._excuses.entries]

    def _since(self, rule: Rule) -> float:
        """The time of the oldest probe that can have fired an alarm."""
        return self._now() - rule.look_back_s(self._board.windows.length_s) - self._board.grace_s

    def _is_held(self, rule: Rule) -> bool:
        if rule.name in self._own or (isinstance(rule, ConditionRule) and rule.name.startswith("data-lost-")):
            return False
        if isinstance(rule, Composite):
            held = sum(name in self.held for name in rule.members)
            return held > 0 and sum(name in self.firing for name in rule.members) - held < rule.count
        scope, excused = self._scope(rule), self._excuses.quiet
        if self._topic(rule) == "availability":
            excused = self._excuses.quiet_since(scope, self._since(rule))
        return explains(excused, scope, rule, self._board.last)

    def _game_day_of(self, rule: Rule) -> str:
        """Lost data is real, whatever has caused it."""
        if self._topic(rule) not in ("availability", "latency"):
            return ""
        if isinstance(rule, Composite):
            causes = [self._game_day_of(self._rules[name]) for name in rule.members if name in self.firing]
            return min(causes, default="")  # empty unless all are practice
        scope = self._scope(rule)
        faults = self._excuses.faults_since(scope, self._since(rule))
        return ", ".join(sorted(set(faults.values()))) if explains(faults, scope, rule, self._board.last) else ""


def _limit_ms(rule: Rule) -> float | None:
    return rule.limit_ms if isinstance(rule, SlowRule) else rule.within_ms
