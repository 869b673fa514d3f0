"""Says what an alarm is about, how severe it is, and why it has changed."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from canaries.alarms.board import AlarmBoard
from canaries.alarms.evaluation import REGIONAL, ZONE, AlarmChange, Composite, RefusalRule, Rule, SlowRule
from canaries.alarms.events import alarm_of, own_alarm_of
from canaries.conditions import ConditionRule
from canaries.history.catalog import Entry, Severity
from canaries.history.incidents import Incident, Topic
from canaries.monitor.display import shown
from canaries.monitor.excuses import Excuses, explains
from canaries.monitor.vantage import Vantage
from canaries.notify.labelling import labels_of, severity_of
from canaries.trouble import Trouble
from reports.phrases import latency, percent, shortened

Fields = dict[str, Any]


class AlarmFacts:
    """Describes the alarms of one board. ``firing`` are the open incidents, which their owner keeps up to date."""

    def __init__(
        self, board: AlarmBoard, excuses: Excuses, trouble: Trouble, vantage: Vantage, firing: Mapping[str, Incident]
    ) -> None:
        self._board = board
        self._excuses = excuses
        self._trouble = trouble
        self._vantage = vantage
        self._firing = firing
        self._own = {alarm.rule.name for alarm in board.watchdog.alarms} if board.watchdog else set()
        self._warning = {
            name for name, entry in excuses.entries.items() if severity_of(Rule("", name, 0.0), entry) == "warning"
        }

    def fields(self, change: AlarmChange) -> Fields:
        """Those of a change's event."""
        board, rule = self._board, change.rule
        is_custom = rule.annotations or rule.alert or (board.own and rule.name not in board.built_in)
        fields = own_alarm_of(change) if is_custom else alarm_of(change, board.threshold)
        entry = self._entry(rule)
        fields |= {"severity": self.severity(rule), "topic": self.topic(rule)}
        place = {"place": self._vantage.place} if self._vantage.place else {}
        if labels := place | labels_of(rule, entry):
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

    def severity(self, rule: Rule) -> Severity:
        """An alarm on several endpoints is a warning as long as only endpoints with that severity make it fire."""
        severity = severity_of(rule, self._entry(rule))
        is_inherited = not (rule.zone or rule.selection or "severity" in rule.labels or self.is_own(rule))
        if severity == "warning" or not is_inherited or not self._warning:
            return severity
        if isinstance(rule, Composite):
            members = [self._firing[name] for name in rule.members if name in self._firing]
            minor = sum(member.endpoint in self._warning and member.severity == "warning" for member in members)
            is_minor = minor > 0 and len(members) - minor < rule.count
        else:
            is_minor = explains(self._warning, self.scope(rule), rule, self._board.present(rule))
        return "warning" if is_minor else severity

    def is_own(self, rule: Rule) -> bool:
        """Whether an alarm is about the monitoring itself."""
        return rule.name in self._own or rule.name in self._board.others

    def topic(self, rule: Rule) -> Topic:
        if isinstance(rule, ConditionRule):
            topics: dict[str, Topic] = {"data": "data", "certificate": "certificate"}
            return topics.get(rule.name.partition("-")[0], "monitor")
        if self.is_own(rule) or isinstance(rule, RefusalRule):
            return "monitor"
        return "availability" if _limit_ms(rule) is None else "latency"

    def why(self, change: AlarmChange) -> str:
        """The reason for a change in the user's words, if its availability would not say enough."""
        board, limit_ms = self._board, _limit_ms(change.rule)
        share = next(reversed(change.shares), None)
        if limit_ms is not None and share is not None:
            return f"{percent(share)} of the requests were answered within {latency(limit_ms)}"
        if change.state == "cleared" or self.topic(change.rule) != "availability" or change.rule.selection:
            return change.why
        figure = change.why or f"availability {shown(share)}"
        details = []
        if change.zone in board.services and (error := self._trouble.errors.get(change.zone or "")):
            details.append(f"the last error: {error}")
        if change.zone and (witnesses := self._vantage.witnesses(change.zone)):
            details.append(witnesses)
        if change.rule.name == REGIONAL and (failing := self._failing_services(change.rule)):
            details.append(f"failing: {shortened(failing)}")
        if dissent := board.sources.dissent(board.service_of(change.rule)):
            details.append(dissent)
        return "; ".join([figure, *details]) if details else change.why

    def _failing_services(self, rule: Rule) -> list[str]:
        window = self._board.present(rule)
        counts = window.counts if window else {}
        failing = {name for (_, name), count in counts.items() if count.good < count.sent}
        return sorted(failing.intersection(self._board.services))

    def scope(self, rule: Rule) -> list[str]:
        """The endpoints whose failures can fire an alarm."""
        if rule.selection is not None:
            return sorted(self._board.zones_of(self._board.sources.sources[rule.selection.source]))
        names = [rule.zone] if rule.zone else rule.zones or self._board.zones
        return [name for name in names if name in self._excuses.entries]


def _limit_ms(rule: Rule) -> float | None:
    return rule.limit_ms if isinstance(rule, SlowRule) else rule.within_ms
