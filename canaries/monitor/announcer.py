"""Turns the changes of alarms into events and incidents, and holds back those for which nobody is to be paged."""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Final

from blackstart._shared.phrases import period
from canaries.alarms.board import AlarmBoard
from canaries.alarms.evaluation import AlarmChange, Rule
from canaries.alarms.trouble import Trouble
from canaries.history.actions import Action
from canaries.history.incidents import AlarmLog, StoredAlarm
from canaries.incidents.events import boot_of, fields_of_firing
from canaries.incidents.incident import Incident
from canaries.model.catalog import AlarmEntry
from canaries.model.practice import FiringAlarm, OpenIncident
from canaries.monitor.alarm_facts import AlarmFacts
from canaries.monitor.canary_run import CanaryRun
from canaries.monitor.excuses import Excuses
from canaries.monitor.holding import Holding
from canaries.monitor.incident_log import IncidentLog
from canaries.monitor.mode import Mode
from canaries.monitor.practice import Disturbances, Practice, Practices
from canaries.notify.notices import Present
from reports.rundir.vocabulary.alarms import AlarmDetails, AlarmEvent

LINGER_S: Final = 60.0
"""After an outage, the alarms of its routes have so long to clear by themselves."""


class Announcer:
    """Announces the changes of alarms. ``say`` prints a line in a style. :meth:`watch` comes first."""

    def __init__(
        self,
        canary_run: CanaryRun,
        alarm_log: AlarmLog,
        excuses: Excuses,
        disturbances: Disturbances,
        trouble: Trouble,
        mode: Mode,
        calm_s: float,
        say: Callable[[str, str], None],
    ) -> None:
        self._run, self._host = canary_run, canary_run.host
        self._alarm_log = alarm_log
        self._excuses = excuses
        self._disturbances = disturbances
        self._trouble = trouble
        self._mode = mode
        self._say = say
        self.incidents = IncidentLog(canary_run, calm_s, say)
        self.firing: dict[str, StoredAlarm] = {}
        self.held: set[str] = set()
        """The alarms that fire without a page."""
        self._changes: dict[str, AlarmChange] = {}
        """By which each has fired."""
        self._practice: dict[str, Practice] = {}

    def watch(self, board: AlarmBoard) -> None:
        self._board = board
        self._facts = AlarmFacts(board, self._excuses, self._trouble, self._mode, self.firing)
        self._holding = Holding(board, self._facts, self._excuses, self._mode, self._host, self._changes, self.held)
        self._practices = Practices(board, self._facts, self._disturbances, self._host)

    def catalog(self, flaws: Mapping[str, str]) -> tuple[AlarmEntry, ...]:
        return self._facts.catalog(flaws)

    def resume(self, recorded: Sequence[StoredAlarm]) -> None:
        """Go on with the alarms that earlier canaries left firing. ``recorded`` are those in the history."""
        logged = self._run.unfinished_alarms()
        stored = {alarm.name: alarm for alarm in recorded}
        self.incidents.resume({name: event for name, event in logged.items() if not event.get("held")})
        rules = {alarm.rule.name: alarm.rule for alarm in self._board.all_alarms() if alarm.firing}
        for name, event in logged.items():
            if name in rules:
                self._resume(rules[name], event, stored.pop(name, None))
        for alarm in stored.values():
            self._revise(alarm._replace(cleared=self._host.wall_s()))

    def _resume(self, rule: Rule, event: AlarmEvent, stored: StoredAlarm | None) -> None:
        rule = self._facts.as_logged(rule, event)
        now_s = self._host.now_s()  # if its clock was ahead, a reboot has left it in the future
        began_s = min(boot_of(event["began"], event), now_s) if "began" in event else None
        why = event.get("cause", event.get("why", ""))
        change = self._changes[rule.name] = AlarmChange(rule, "fired", min(event["boot"], now_s), (), why, began_s)
        alarm = stored or self._stored_of(change, why)._replace(fired=event["wall"], first_failure=event.get("began"))
        severity, incident = event.get("severity", alarm.severity), event.get("incident", "")
        self.firing[rule.name] = alarm._replace(severity=severity, incident=incident)
        if event.get("game_day"):
            self._practice[rule.name] = Practice(event["game_day"], event.get("lease", ""), "withheld" in event)
        if event.get("held"):
            self.held.add(rule.name)
        elif not (event.get("incident") or event.get("duplicate")):  # an earlier release has paged for it
            fields: AlarmEvent = {**event, **self._group(change)}
            del fields["event"]
            self._run.emit("alarm", **fields)
        if traffic := self._board.sources.traffic_of(rule.name):
            traffic.is_unverified = rule.name in self.incidents.grouping.unverified
            traffic.failed_s = self.incidents.grouping.unverified.get(rule.name, self._host.now_s())
        self._store(rule.name)

    def announce(self, changes: Sequence[AlarmChange]) -> None:
        """Announce the changes of one look at the board."""
        self._facts.forget()
        for change in changes:
            if change.state == "fired":
                self._fire(change)
            else:
                self._clear(change)

    def _fire(self, change: AlarmChange) -> None:
        self._changes[change.name] = change
        self.firing[change.name] = self._stored_of(change, self._facts.why(change))
        if self._holding.is_held(change):
            self.held.add(change.name)
        self._tell(change)

    def _tell(self, change: AlarmChange) -> None:
        fields = self._facts.fields(change)
        if began := self.firing[change.name].first_failure:
            fields["began"] = began
        self._practice.pop(change.name, None)
        if practice := self._practices.of(change.rule):
            self._practice[change.name] = practice
            fields = {**fields, **practice.fields}
        if change.name in self.held:
            fields["held"] = True
        elif not self._facts.is_duplicate(change.rule):
            fields = {**fields, **self._group(change)}
        self._store(change.name)
        self._emit(fields)

    def _group(self, change: AlarmChange) -> AlarmDetails:
        """Put an alarm that pages into its incident; return the further fields of its event."""
        alarm = self.firing[change.name]
        firing = self._facts.firing_of(change, alarm.severity, is_practice=change.name in self._practice)
        incident = self.incidents.fire(firing)
        self.firing[change.name] = alarm._replace(incident=incident)
        key = self._mode.page_key(firing)
        return {**fields_of_firing(firing), "incident": incident, **({"page_key": key} if key else {})}

    def _clear(self, change: AlarmChange) -> None:
        self._emit({**self._facts.fields(change), **self._end(change.name, change.began_s, change.ended_s)})

    def withdraw(self, name: str, why: str) -> None:
        """Clear an alarm whose subject or rule has gone."""
        self._emit({**AlarmEvent(name=name, state="cleared", why=why), **self._end(name, None, None)})

    def _end(self, name: str, began_s: float | None, ended_s: float | None) -> AlarmDetails:
        """Forget an alarm that clears; return the further fields of its event."""
        now_s, fired = self._host.now_s(), self._changes.pop(name, None)
        self.held.discard(name)
        self._practice.pop(name, None)
        fields = self.incidents.clear(name, now_s if ended_s is None else ended_s)
        alarm = self.firing.pop(name, None)
        if alarm is None or fired is None:
            return fields
        # All three anew, in case the clock has been set since it fired.
        began_s = next(at_s for at_s in (began_s, fired.began_s, fired.at_s) if at_s is not None)
        times = {"first_failure": self._wall(began_s), "recovery": self._wall(ended_s), "cleared": self._wall(now_s)}
        alarm = alarm._replace(**times)  # type: ignore[arg-type]
        self._revise(alarm)
        assert alarm.ended is not None  # it has just cleared
        return {**fields, "began": alarm.began, "ended": alarm.ended}

    def review(self, actions: Sequence[Action], now_s: float) -> None:
        """Follow what has changed about the alarms that fire, and what people have done."""
        self._facts.forget()
        for name in [name for name in self._changes if name in self.held]:  # in order, as composites need it
            if not self._holding.is_held(self._changes[name]):
                self.held.remove(name)
                self._tell(self._changes[name])
        for name, practice in list(self._practice.items()):
            if self._practices.is_over(practice, self._changes[name].rule):
                self._end_practice(self._changes[name], practice, now_s)
        for change in list(self._changes.values()):
            if self.firing[change.name].severity == "warning":
                self._escalate(change, now_s)
            if change.rule.selection is not None:
                self._verify(change, now_s)
        self.revise_courses()
        failing = {*self._facts.failing(""), *self._about_to_fire()}
        for name, who in self.incidents.review(actions, failing, now_s):
            if traffic := self._board.sources.traffic_of(name):
                self.announce(traffic.close(f"{who} has closed it, without a success", traffic.used_s, now_s))

    def accept(self, actions: Sequence[Action], now_s: float) -> set[str]:
        """Clear the alarms whose level a person has accepted since they fired; return their sources."""
        changes = []
        for action in actions:
            alarm = self.firing.get(action.subject) if action.kind == "accept" else None
            if alarm is not None and alarm.fired <= action.at <= self._host.wall_s():
                changes += self._board.sources.accept(alarm.name, f"{action.who} has accepted this as usual", now_s)
        self.announce(changes)
        return {change.rule.labels["source"] for change in changes}

    def _about_to_fire(self) -> frozenset[str]:
        return self._facts.about_to_fire(self._host.now_s()) if self.incidents.grouping.open else frozenset()

    def _end_practice(self, change: AlarmChange, practice: Practice, now_s: float) -> None:
        why = f"it still fails after the time for recovery from {practice.name}"
        self._fire_again(change._replace(at_s=now_s, began_s=now_s, why=why), "its practice is over")

    def _escalate(self, change: AlarmChange, now_s: float) -> None:
        if why := self._facts.why_critical(change, now_s):
            self._fire_again(change._replace(at_s=now_s, why=why), "it fires again, as critical")

    def _fire_again(self, change: AlarmChange, why: str) -> None:
        """Programs hear of an alarm only when it fires."""
        self._clear(AlarmChange(change.rule, "cleared", change.at_s, (), why))
        self._fire(change)

    def _verify(self, change: AlarmChange, now_s: float) -> None:
        """Follow whether an alarm on customers' errors has data."""
        name, grouping = change.name, self.incidents.grouping
        traffic, incident = self._board.sources.traffic_of(name), grouping.incident_of(name)
        if traffic is None:
            return
        ended_s = incident.ended_s if incident and "whole" in incident.level else None
        if ended_s is not None and traffic.failed_s <= ended_s <= now_s - LINGER_S and self._is_alone(name):
            if traffic.has_succeeded:
                self.announce(traffic.close("its requests succeed again", ended_s, now_s))
                return
            traffic.is_unverified = True
        if traffic.is_unverified == (name in grouping.unverified):
            return
        self.incidents.doubt(
            name, max(traffic.failed_s, change.began_s or -math.inf) if traffic.is_unverified else None
        )
        if not traffic.is_unverified and incident is None and name not in self.held:
            self._fire_again(change._replace(at_s=now_s, began_s=traffic.failed_s), "it fires again, for new failures")

    def _is_alone(self, name: str) -> bool:
        """Whether only alarms of single routes or tables are left of its incident."""
        incident = self.incidents.grouping.incident_of(name)
        return incident is not None and all(
            self._facts.is_of_part(self._changes[other].rule) for other in incident.firing
        )

    def paging(self) -> dict[str, dict[str, str]]:
        """The alarms that receivers have been told of, each with its labels and its severity."""
        withheld = {name for name, practice in self._practice.items() if practice.is_withheld}
        return {
            name: {"severity": self.firing[name].severity} | self._facts.labels(change.rule)
            for name, change in self._changes.items()
            if name not in self.held and name not in withheld and not self._facts.is_duplicate(change.rule)
        }

    def firing_alarms(self) -> tuple[FiringAlarm, ...]:
        """For game days."""
        return tuple(
            FiringAlarm(
                name=name,
                rule=self._facts.name_in_catalog(change.rule),
                labels=self._facts.selectable_labels(change.rule),
                why=self.firing[name].why,
                systems=self._facts.systems(change.rule),
                incident=self.firing[name].incident,
                is_of_customers=change.rule.selection is not None,
                is_held=name in self.held,
                is_unverified=name in self.incidents.grouping.unverified,
                lease=self._practice[name].lease if name in self._practice else "",
                receivers=self._run.receivers_of(name),
            )
            for name, change in self._changes.items()
            if not self._facts.is_duplicate(change.rule)
        )

    def critical_incidents(self) -> tuple[OpenIncident, ...]:
        """For game days."""
        return tuple(
            OpenIncident(
                id=one.id, subjects=tuple(one.subjects), systems=self._systems(one), is_practice=one.is_practice
            )
            for one in self.incidents.grouping.open.values()
            if one.severity == "critical"
        )

    def _systems(self, incident: Incident) -> tuple[str, ...]:
        """Those of its endpoints, or else those of its service."""
        entries = self._excuses.entries
        names = entries.keys() & incident.subjects or self._board.zones_of_service(incident.service)
        return tuple(sorted({entries[name].targets for name in names}))

    def present(self) -> Present:
        """What receivers are to go by when they word a message."""
        grouping = self.incidents.grouping
        muted = [name for name, change in self._changes.items() if self._holding.is_muted(change)]
        return Present(
            {one.id: self._facts.seen_of(one, grouping, self.incidents.acknowledged) for one in grouping.open.values()},
            frozenset(muted),
            {name: round(self._host.wall_of(at_s), 1) for name, at_s in grouping.unverified.items()},
            self._about_to_fire(),
        )

    def revise_courses(self, *, with_recoveries: bool = False) -> None:
        """Store what has been learned about outages since their alarms fired."""
        for alarm in list(self.firing.values()):
            if alarm.source and alarm.is_partial == self._board.sources.is_down(alarm.source):
                self.firing[alarm.name] = alarm._replace(is_partial=not alarm.is_partial)
                self._revise(self.firing[alarm.name])
            is_built_in = alarm.name in self._board.built_in and alarm.endpoint in self._board.policies
            course = self._board.endpoints.course_of(alarm.endpoint) if is_built_in else None
            if course is None:
                continue
            began = self._wall(course.began_s) or alarm.began
            if with_recoveries or course.is_partial != alarm.is_partial or abs(began - alarm.began) > 1:
                recovery = self._wall(course.ended_s) if with_recoveries else None
                self.firing[alarm.name] = alarm._replace(
                    first_failure=began, recovery=recovery, is_partial=course.is_partial
                )
                self._revise(self.firing[alarm.name])

    def keep_bursts(self) -> None:
        """Store the errors that have ended without an alarm."""
        for endpoint, burst in self._board.endpoints.bursts:
            began, ended = self._host.wall_of(burst.began_s), self._host.wall_of(burst.ended_s or burst.began_s)
            why = self._trouble.errors.get(endpoint, "")
            row = StoredAlarm(endpoint, began, f"burst-{endpoint}", "burst", "warning", why, ended, began, ended)
            self._run.backlog.write(partial(self._alarm_log.add_alarm, row))
        self._board.endpoints.bursts.clear()

    def _emit(self, fields: AlarmEvent) -> None:
        self._run.emit("alarm", **fields)
        text = f"alarm {fields['name']} {fields['state']}"
        style = "bold red" if fields["state"] == "fired" else "green"
        if fields.get("held"):
            excuse = "is left to the monitor" if self._mode.leaves_to_others(fields["name"]) else "is silenced"
            text, style = f"{text}, but {excuse}", "yellow"
        why = fields.get("why") or (
            f"it lasted {period(fields['began'], fields['ended'])}" if "ended" in fields else ""
        )
        self._say(f"{text}: {why}" if why else text, style)

    def _stored_of(self, change: AlarmChange, why: str) -> StoredAlarm:
        rule, topic = change.rule, self._facts.topic(change.rule)
        began = None if topic == "monitor" else self._wall(change.began_s)
        severity = self._facts.severity(rule)
        alarm = StoredAlarm(rule.zone or "", self._host.wall_s(), rule.name, topic, severity, why, None, began)
        if rule.selection is None:
            return alarm
        source, part = rule.selection.source, rule.labels.get("route") or rule.labels.get("table") or ""
        return alarm._replace(source=source, part=part, is_partial=not self._board.sources.is_down(source))

    def _store(self, name: str) -> None:
        alarm = self.firing[name]
        # Customers would later take it for an outage.
        is_planned = name in self.held and self._excuses.is_in_maintenance(alarm.endpoint, self._host.wall_s())
        if not is_planned:
            self._run.backlog.write(partial(self._alarm_log.add_alarm, alarm))

    def _revise(self, alarm: StoredAlarm) -> None:
        self._run.backlog.write(partial(self._alarm_log.revise_alarm, alarm))

    def _wall(self, at_s: float | None) -> float | None:
        return None if at_s is None else round(self._host.wall_of(at_s), 3)
