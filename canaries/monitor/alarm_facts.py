"""Says what an alarm is about, how severe it is, and why it has changed."""

from __future__ import annotations

import hashlib
from collections.abc import Collection, Mapping
from dataclasses import replace
from typing import Final

from blackstart._shared.phrases import latency, percent, shortened, span
from canaries.alarms.board import AlarmBoard
from canaries.alarms.concerns import SLOWNESS
from canaries.alarms.conditions import ConditionRule
from canaries.alarms.evaluation import REGIONAL, ZONE, AlarmChange, Composite, RefusalRule, Rule, SlowRule
from canaries.alarms.events import alarm_of, own_alarm_of
from canaries.alarms.findings import PART, FindingRule
from canaries.alarms.lull import NO_TRAFFIC
from canaries.alarms.traffic import ServiceRule
from canaries.alarms.trouble import Trouble
from canaries.alarms.watchdog import FILE_REFUSED
from canaries.history.incidents import StoredAlarm, Topic
from canaries.incidents.grouping import Grouping
from canaries.incidents.incident import Firing, Incident, level_of
from canaries.model.catalog import AlarmEntry, Entry
from canaries.monitor.display import shown
from canaries.monitor.excuses import Excuses, explains
from canaries.monitor.mode import Mode
from canaries.notify.labelling import NOTIFY_FILE_REFUSED, labels_of, severity_of
from canaries.notify.notices import Seen
from reports.rundir.vocabulary.alarms import AlarmEvent, IncidentKind, Severity

REFUSED_MAX_S: Final = 600.0
"""An edit that stays refused for so long is critical, since the next restart would end the monitor."""
UNDECIDED_S: Final = 60.0
"""For so long, a route's failure without a later request holds up the all-clear."""
ALL: Final = "all endpoints"
KINDS: Final[dict[Topic, IncidentKind]] = {
    "job": "job",
    "data": "data",
    "certificate": "certificate",
    "monitor": "monitor",
}
"""Any other topic is of an outage."""


class AlarmFacts:
    """Describes the alarms of one board. ``firing`` are those that fire, which their owner keeps up to date."""

    def __init__(
        self, board: AlarmBoard, excuses: Excuses, trouble: Trouble, mode: Mode, firing: Mapping[str, StoredAlarm]
    ) -> None:
        self._board = board
        self._excuses = excuses
        self._trouble = trouble
        self._mode = mode
        self._firing = firing
        self._own = {alarm.rule.name for alarm in board.watchdog.alarms} if board.watchdog else set()
        self._warning = {
            name for name, entry in excuses.entries.items() if severity_of(Rule("", name, 0.0), entry) == "warning"
        }

        self._overdue: set[str] = set()
        self._failing: dict[str, dict[str, None]] = {}
        self._are_all_failing: dict[str, bool] = {}
        self._do_customers_fail: dict[str, bool] = {}
        """All three by service."""

    def forget(self) -> None:
        """Is called before each use. What is worked out once then serves thousands of alarms."""
        self._failing, self._are_all_failing, self._do_customers_fail = {}, {}, {}
        self._overdue.intersection_update(self._firing)

    def fields(self, change: AlarmChange) -> AlarmEvent:
        """Those of a change's event."""
        board, rule = self._board, change.rule
        is_custom = rule.annotations or rule.alert or (board.own and rule.name not in board.built_in)
        threshold = rule.threshold if rule.selection else board.threshold
        fields = own_alarm_of(change) if is_custom else alarm_of(change, threshold)
        entry = self._entry(rule)
        fields |= {"severity": self.severity(rule), "topic": self.topic(rule)}
        if labels := self.labels(rule):
            fields["labels"] = labels
        if board.each != ZONE and entry is not None:
            fields |= {"endpoint": entry.name, "title": entry.title}
        if why := self.why(change):
            fields |= {"why": "; ".join(filter(None, [why, self._comparison(change)])), "cause": why}
        if change.detail:
            fields["detail"] = change.detail
        if isinstance(rule, RefusalRule):
            error = self._trouble.refusals.get(change.zone or "", "an error")
            fields["why"] = f"probes are refused with {error}" if change.state == "fired" else "probes are not refused"
        if board.sources.learning(rule.name):
            fields["learns"] = True
        if self.is_duplicate(rule):
            fields["duplicate"] = True
        return fields

    def labels(self, rule: Rule) -> dict[str, str]:
        place = {"place": self._mode.place} if self._mode.place else {}
        return place | labels_of(rule, self._entry(rule))

    def is_duplicate(self, rule: Rule) -> bool:
        """Whether it is the alarm on all endpoints, and would only repeat that of the only one."""
        board = self._board
        if rule.name != REGIONAL or len(board.served) != 1:
            return False
        return {REGIONAL, board.alarm_name(min(board.served))} <= board.built_in.keys()

    def _entry(self, rule: Rule) -> Entry | None:
        return self._excuses.entries.get(rule.zone or "")

    def severity(self, rule: Rule) -> Severity:
        """An alarm on several endpoints is a warning as long as only endpoints with that severity make it fire."""
        severity = "critical" if rule.name in self._overdue else severity_of(rule, self._entry(rule))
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

    def why_critical(self, fired: AlarmChange, now_s: float) -> str:
        """Why an alarm that has fired as a warning is critical by now; empty if it is not."""
        if fired.name in (FILE_REFUSED, NOTIFY_FILE_REFUSED) and now_s - fired.at_s >= REFUSED_MAX_S:
            self._overdue.add(fired.name)
            return f"{fired.why}. After {span(REFUSED_MAX_S)} it still is not, and a restart would end the monitor"
        is_inherited = not fired.zone and not self.is_own(fired.rule)
        return "critical endpoints fail, too" if is_inherited and self.severity(fired.rule) == "critical" else ""

    def is_own(self, rule: Rule) -> bool:
        """Whether an alarm is about the monitoring itself."""
        return rule.name in self._own or rule.name in self._board.others

    def topic(self, rule: Rule) -> Topic:
        if isinstance(rule, FindingRule):
            return rule.topic
        if isinstance(rule, ConditionRule):
            topics: dict[str, Topic] = {"data": "data", "certificate": "certificate"}
            return topics.get(rule.name.partition("-")[0], "monitor")
        if self.is_own(rule) or isinstance(rule, RefusalRule):
            return "monitor"
        if rule.zone in self._board.jobs:
            return "job"
        is_of_slowness = rule.selection is not None and rule.name.startswith(SLOWNESS.prefix + rule.selection.source)
        return "latency" if is_of_slowness or _limit_ms(rule) is not None else "availability"

    def why(self, change: AlarmChange) -> str:
        """The reason for a change in the user's words, if its availability would not say enough."""
        board, limit_ms = self._board, _limit_ms(change.rule)
        share = next(reversed(change.shares), None)
        if limit_ms is not None and share is not None:
            return f"{percent(share)} of the requests were answered within {latency(limit_ms)}"
        if change.state == "fired" and self.topic(change.rule) == "job":
            return self._trouble.errors.get(change.zone or "", change.why)
        if change.state == "cleared" or self.topic(change.rule) != "availability" or change.rule.selection:
            return change.why
        figure = change.why or f"availability {shown(share)}"
        details = []
        if change.zone in board.services and (error := self._trouble.errors.get(change.zone or "")):
            details.append(f"the last error: {error}")
        if change.zone and (witnesses := self._mode.witnesses(change.zone)):
            details.append(witnesses)
        if change.rule.name == REGIONAL and (failing := self._failing_services(change.rule)):
            details.append(f"failing: {shortened(failing)}")
        return "; ".join([figure, *details]) if details or self._comparison(change) else change.why

    def _comparison(self, change: AlarmChange) -> str:
        """What others have seen since the first failure."""
        if change.state == "cleared" or self.topic(change.rule) != "availability" or change.rule.selection:
            return change.comparison
        return self._board.sources.dissent(self._board.service_of(change.rule), change.began_s or change.at_s)

    def firing_of(self, change: AlarmChange, severity: Severity, *, is_practice: bool) -> Firing:
        """An alarm as grouping sees it."""
        rule, service = change.rule, self._board.service_of(change.rule)
        kind = "outage" if self._mode.is_outage(rule.name) else KINDS.get(self.topic(rule), "outage")
        level = level_of(severity)
        if kind == "outage" and self.topic(rule) != "latency":  # errors are worse than slowness, wherever that is
            hurts_customers = rule.selection is not None or self._hurts_customers(service)
            level = level_of(severity, hurts_customers=hurts_customers, is_whole=self._is_whole(rule, service))
        began_s = change.at_s if change.began_s is None else change.began_s
        is_slow_route = self.is_of_part(rule) and self.topic(rule) == "latency"
        return Firing(rule.name, kind, self._subject(rule, kind), service, level, began_s, is_practice, is_slow_route)

    def _subject(self, rule: Rule, kind: IncidentKind) -> str:
        if isinstance(rule, FindingRule):
            return rule.labels[PART]
        if rule.selection is not None and self.is_of_part(rule):
            return " ".join(rule.labels[label] for label in rule.selection.by if label in rule.labels)
        if _is_of_whole_source(rule):
            return f"source {rule.labels['source']}"
        if self._mode.is_outage(rule.name):
            return f"place {self._mode.place}"
        if rule.name == REGIONAL:
            return ALL
        return rule.zone if rule.zone and kind != "monitor" else rule.name

    def is_of_part(self, rule: Rule) -> bool:
        """Whether an alarm is about a single route, table or other group of a source's requests."""
        return rule.selection is not None and not rule.labels.keys().isdisjoint(rule.selection.by)

    def as_logged(self, rule: Rule, event: AlarmEvent) -> Rule:
        """After a restart, only its event knows the route or table of a source's alarm."""
        return replace(rule, labels={**event.get("labels", {}), **rule.labels}) if rule.selection else rule

    def _is_whole(self, rule: Rule, service: str) -> bool:
        if _is_of_whole_source(rule):
            return True
        if service not in self._are_all_failing:
            heeded = self._board.zones_of_service(service) - self._excuses.quiet
            self._are_all_failing[service] = bool(heeded) and heeded <= self._trouble.failing
        return self._are_all_failing[service]

    def failing(self, service: str) -> Collection[str]:
        """The endpoints of a service whose newest probe has failed without an excuse, in order."""
        if service not in self._failing:
            failing = self._trouble.failing - self._excuses.quiet
            names = failing & self._board.zones_of_service(service) if failing else ()
            self._failing[service] = dict.fromkeys(sorted(names))
        return self._failing[service]

    def about_to_fire(self, now_s: float) -> frozenset[str]:
        """The routes and tables whose newest requests have failed, but have no alarm yet."""
        rules = [rule for alarms in self._board.sources.rules for rule in alarms.failing(now_s - UNDECIDED_S)]
        parts = [rule for rule in rules if self.is_of_part(rule) and rule.name not in self._firing]
        return frozenset(self._subject(rule, "outage") for rule in parts)

    def is_recovering(self, rule: Rule) -> bool:
        """Whether the endpoints of an alarm on availability answer again."""
        is_of_probes = self.topic(rule) == "availability" and not rule.selection and not isinstance(rule, Composite)
        return is_of_probes and rule.name in self._board.built_in and self._trouble.failing.isdisjoint(self.scope(rule))

    def can_be_practice(self, rule: Rule) -> bool:
        """Lost data is real, whatever has caused it, and so is trouble of the monitor or of the game days."""
        topic = self.topic(rule)
        return topic == "cluster" if isinstance(rule, FindingRule) else topic in ("availability", "latency", "job")

    def fails_since(self, rule: Rule, since_s: float) -> bool:
        """Whether the trouble of an alarm that fires has gone on beyond a time. Where nothing tells, it has."""
        if isinstance(rule, Composite):
            return any(self.fails_since(member, since_s) for member in self.firing_members(rule))
        if traffic := self._board.sources.traffic_of(rule.name):
            return traffic.failed_s >= since_s and (traffic.is_failing or self.severity(rule) == "warning")
        is_of_probes = self.topic(rule) in ("availability", "job") and rule.selection is None
        return not is_of_probes or any(self._trouble.fails_since(name, since_s) for name in self.scope(rule))

    def firing_members(self, rule: Composite) -> list[Rule]:
        return [alarm.rule for alarm in self._board.all_alarms() if alarm.firing and alarm.rule.name in rule.members]

    def system_of(self, endpoint: str) -> str:
        return self._excuses.entries[endpoint].targets

    def systems(self, rule: Rule) -> tuple[str, ...]:
        """The target files of the endpoints that an alarm is about."""
        return tuple(sorted(set(map(self.system_of, self.scope(rule)))))

    def selectable_labels(self, rule: Rule) -> dict[str, str]:
        """Those by which a playbook can select an alarm."""
        source = {"source": rule.selection.source} if rule.selection else {}
        return source | self.labels(rule) | {"severity": self.severity(rule), "topic": self.topic(rule)}

    def name_in_catalog(self, rule: Rule) -> str:
        """That of the rule which has made an alarm."""
        if rule.selection is None or not rule.selection.by:
            return rule.name
        makers = [one.rule.name for one in self._board.sources.rules if one.selection.by and one.can_make(rule.name)]
        return f"{max(makers, key=len, default=rule.name)}-*"

    def catalog(self, flaws: Mapping[str, str]) -> tuple[AlarmEntry, ...]:
        """The alarms that can fire. ``flaws`` says why some never will."""
        board = self._board
        rules = {alarm.rule.name: alarm.rule for alarm in board.all_alarms() if alarm.rule.selection is None}
        rules |= {one.rule.name + "-*" * bool(one.selection.by): one.rule for one in board.sources.rules}
        rules |= {alarm.rule.name: alarm.rule for alarm in board.sources.on_traffic()}
        return tuple(
            AlarmEntry(
                name=name,
                labels=self.selectable_labels(rule),
                digest=self._digest(rule),
                systems=self.systems(rule),
                can_be_practice=self.can_be_practice(rule),
                flaw=flaws.get(rule.name, ""),
            )
            for name, rule in rules.items()
            if not self.is_duplicate(rule)
        )

    def _digest(self, rule: Rule) -> str:
        """Of all that decides whether and when an alarm fires."""
        entry, policy = self._entry(rule), self._board.policies.get(rule.zone or "")
        probed = entry and (entry.url, entry.interval_s, policy and policy.failures)
        settings = replace(rule, annotations={}), self._board.windows.length_s, probed
        return hashlib.sha256(repr(settings).encode(errors="replace")).hexdigest()[:12]

    def _hurts_customers(self, service: str) -> bool:
        if service not in self._do_customers_fail:
            self._do_customers_fail[service] = bool(
                self._board.sources.complaints(service).keys() - self._excuses.quiet
            )
        return self._do_customers_fail[service]

    def seen_of(self, incident: Incident, grouping: Grouping, acknowledged: Mapping[str, float]) -> Seen:
        """What is seen of an incident at present."""
        seen = Seen(acknowledged_by=incident.acknowledged_by, acknowledged=acknowledged.get(incident.id, 0.0))
        if incident.kind != "outage":
            return seen
        elsewhere = {
            subject for other in grouping.open.values() if other is not incident for subject in other.firing.values()
        }
        failing = tuple(name for name in self.failing(incident.service) if name not in elsewhere)
        complaints = self._board.sources.complaints(incident.service, incident.began_s)
        words = "; ".join(text for name, text in complaints.items() if name not in self._excuses.quiet)
        if failing and not words:
            words = self._board.sources.dissent(incident.service, incident.began_s)
        return seen._replace(failing=failing, words=words)

    def _failing_services(self, rule: Rule) -> list[str]:
        window = self._board.present(rule)
        counts = window.counts if window else {}
        failing = {name for (_, name), count in counts.items() if count.good < count.sent}
        return sorted(failing.intersection(self._board.services))

    def scope(self, rule: Rule) -> list[str]:
        """The endpoints whose failures can fire an alarm."""
        if rule.selection is not None:
            return sorted(self._board.zones_of(self._board.sources.sources[rule.selection.source]))
        names = [rule.zone] if rule.zone else rule.zones or self._board.served
        return [name for name in names if name in self._excuses.entries]


def _is_of_whole_source(rule: Rule) -> bool:
    return isinstance(rule, ServiceRule) or (rule.selection is not None and rule.name.startswith(NO_TRAFFIC))


def _limit_ms(rule: Rule) -> float | None:
    return rule.limit_ms if isinstance(rule, SlowRule) else rule.within_ms
