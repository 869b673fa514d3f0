"""Turns the changes of alarms into events and incidents, and holds back those for which nobody is to be paged."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial

from canaries.alarms.board import AlarmBoard
from canaries.alarms.evaluation import AlarmChange, Composite, Rule
from canaries.alarms.traffic import ServiceRule
from canaries.config import SUCCESSES
from canaries.history.actions import read_actions
from canaries.history.incidents import Incident, Incidents
from canaries.monitor.alarm_facts import AlarmFacts, Fields
from canaries.monitor.canary_run import CanaryRun, unfinished
from canaries.monitor.excuses import Excuses, explains
from canaries.monitor.outages import LINGER_S, Outages, Witness
from canaries.monitor.vantage import Vantage
from canaries.trouble import Trouble
from reports.phrases import period

PAGE_DELAY_MAX_S = 60.0
REVIEW_MARGIN_S = 2.0
AFTERMATH_S = 120.0
"""For so long after a silence, a source's alarm may still be about it."""


class Announcer:
    """Announces the changes of alarms as events and incidents, and holds back those that are to page nobody.

    ``say`` prints a line in a style. ``now_s`` is the boot clock, and ``wall_of`` turns its times into Unix seconds.
    :meth:`watch` comes first.
    """

    def __init__(
        self,
        canary_run: CanaryRun,
        incidents: Incidents,
        excuses: Excuses,
        trouble: Trouble,
        say: Callable[[str, str], None],
        now_s: Callable[[], float],
        wall_of: Callable[[float], float],
        vantage: Vantage,
    ) -> None:
        self._run = canary_run
        self._incidents = incidents
        self._excuses = excuses
        self._trouble = trouble
        self._say = say
        self._now_s = now_s
        self._wall_of = wall_of
        self._vantage = vantage
        self._outages = Outages()
        self.firing: dict[str, Incident] = {}
        self.held: dict[str, Fields] = {}
        """The events of the alarms that fire without a page."""
        self._muted: list[str] = []

    def watch(self, board: AlarmBoard) -> None:
        self._board = board
        self._rules = {alarm.rule.name: alarm.rule for alarm in board.all_alarms()}
        self._facts = AlarmFacts(board, self._excuses, self._trouble, self._vantage, self.firing)

    def resume(self, recorded: Sequence[Incident]) -> None:
        """Go on with the alarms that earlier canaries left firing. ``recorded`` are their open incidents."""
        self.watch(self._board)  # the alarms of sources have come back
        logged = {event["name"]: event for event in unfinished(self._run.remembered("alarm"))}
        stored = {incident.name: incident for incident in recorded}
        for name in self._board.firing():
            event = logged.get(name, {})
            incident = self._incident_of(self._rules[name], event.get("why", ""), event.get("wall", self._now()))
            incident = incident._replace(
                first_failure=event.get("began"), severity=event.get("severity", incident.severity)
            )
            self._open_incident(self._rules[name], stored.pop(name, incident))
            if event.get("held"):
                omitted = ("event", "t", "boot", "wall", "held")
                self.held[name] = {key: value for key, value in event.items() if key not in omitted}
        for incident in stored.values():
            self._revise(incident._replace(cleared=self._now()))

    def announce(self, changes: Sequence[AlarmChange]) -> None:
        """Announce the changes of one look at the board."""
        more_within_s = self._more_within_s() if changes else {}
        for change in changes:
            self._announce(change, more_within_s.get(change.state))

    def _more_within_s(self) -> dict[str, float]:
        """By state, how soon the alarms of other endpoints are likely to follow, so that people get one message."""
        services = self._board.services
        rules = (alarm.rule for alarm in self._board.alarms if alarm.firing)
        alarmed = {rule.zone for rule in rules if self._facts.topic(rule) == "availability"} & services.keys()
        failing = self._trouble.failing & services.keys()
        within_s = {}
        if not_yet_alarmed := failing - alarmed:  # probes are spread over their interval
            interval_s = max(services[name].interval_s for name in not_yet_alarmed)
            within_s["fired"] = min(interval_s, PAGE_DELAY_MAX_S)
        if recovering := alarmed - failing:
            interval_s = max(services[name].interval_s for name in recovering if name)
            within_s["cleared"] = min(SUCCESSES * interval_s, self._board.windows.length_s)
        return within_s

    def _announce(self, change: AlarmChange, more_within_s: float | None) -> None:
        rule, why = change.rule, self._facts.why(change)
        self._rules[rule.name] = rule
        fields = self._facts.fields(change) | ({"why": why} if why else {})
        if more_within_s and self._facts.topic(rule) in ("availability", "latency"):
            fields["more_within_s"] = more_within_s
        if change.state == "cleared":
            fields |= self._end(change)
            why = why or _period(fields)
        else:
            fields |= self._begin(change, fields)
            if self._is_held(rule):
                self.held[rule.name] = fields
                fields = fields | {"held": True}
            elif leader := self._join_outage(rule):
                fields["follows"] = leader
        self._emit(fields, why)

    def _begin(self, change: AlarmChange, fields: Fields) -> Fields:
        """Open the incident of an alarm that fires; return the further fields of its event."""
        rule = change.rule
        incident = self._incident_of(rule, fields.get("why", ""), self._now())
        began = None if incident.topic == "monitor" else self._wall(change.began_s)
        self._open_incident(rule, incident._replace(first_failure=began))
        further = {"began": began, "game_day": self._game_day_of(rule)}
        return {name: value for name, value in further.items() if value}

    def _end(self, change: AlarmChange) -> Fields:
        """Close the incident of an alarm that clears; return the further fields of its event."""
        incident = self._close_incident(change.name, self._wall(change.began_s), self._wall(change.ended_s))
        if change.rule.selection is not None or change.name in self._board.others:  # they come and go
            del self._rules[change.name]
        if incident is None or incident.first_failure is None or incident.ended is None:
            return {}
        further = {"began": incident.began, "ended": incident.ended}
        if self._outages.leave(change.name, incident.ended, self._now()):
            further["more_within_s"] = LINGER_S + REVIEW_MARGIN_S
        return further

    def _join_outage(self, rule: Rule) -> str:
        """The name of the alarm that has told of the same outage; empty if none has."""
        incident, source = self.firing[rule.name], rule.selection.source if rule.selection else ""
        if not self._board.sources.sources or incident.topic != "availability" or not (source or rule.zone):
            return ""
        board = self._board
        witness = Witness(
            rule.name,
            incident.began,
            board.service_of(rule),
            source,
            is_critical=incident.severity == "critical",
            is_broad=isinstance(rule, ServiceRule),
            subjects=frozenset(rule.selection.subjects if rule.selection else ()),
            zones=frozenset(board.sure_zones_of(board.sources.sources[source]) if source else [incident.endpoint]),
        )
        return self._outages.join(witness)

    def withdraw(self, name: str, why: str) -> None:
        """Clear an alarm that nothing else would ever clear."""
        self._close_incident(name)
        self._outages.leave(name, self._now(), self._now())
        self._emit({"name": name, "state": "cleared", "why": why}, why)

    def review(self, now_s: float) -> None:
        """Follow what has changed about the alarms that fire. ``now_s`` is on the boot clock."""
        self._release_held()
        self._escalate(now_s)
        self.revise_courses()
        for name, ended in self._outages.lingering(self._now()).items():
            self.announce(self._board.sources.end(name, ended - self._now() + now_s, now_s))

    def _release_held(self) -> None:
        """Page for the held alarms that have lost their excuse, and stop reminders of those that have got one.

        Nobody is reminded of an alarm that somebody has acknowledged, either.
        """
        for name in list(self.held):
            if not self._is_held(self._rules[name]):
                fields = self.held.pop(name)
                self._run.backlog.write(partial(self._incidents.add_alarm, self.firing[name]))
                self._emit(fields, fields.get("why", ""))
        paged = self.firing.keys() - self.held
        muted = sorted(self._acknowledged(paged) | {name for name in paged if self._is_excused(self._rules[name])})
        if muted != self._muted:
            self._muted = muted
            self._run.emit("muted", alarms=muted)

    def _acknowledged(self, names: set[str]) -> set[str]:
        actions = read_actions(self._run.run.canaries) if names else []
        acknowledgements = [one for one in actions if one.kind == "acknowledge" and one.subject in names]
        return {one.subject for one in acknowledgements if one.at >= self.firing[one.subject].fired}

    def _is_excused(self, rule: Rule) -> bool:
        """Like :meth:`_is_held`, but quick in the usual case that nothing is."""
        return self._is_held(rule) if self._excuses.quiet else self._vantage.leaves_to_others(rule.name)

    def _escalate(self, now_s: float) -> None:
        """Fire an alarm again that was a warning only because of its endpoints, now that others fail too."""
        for incident in [incident for incident in self.firing.values() if incident.severity == "warning"]:
            rule = self._rules[incident.name]
            if not incident.endpoint and self._facts.severity(rule) == "critical":
                # Receivers hear of an alarm only when it fires.
                self._announce(AlarmChange(rule, "cleared", now_s, (), "it fires again, as critical"), None)
                self._announce(AlarmChange(rule, "fired", now_s, (), "critical endpoints fail, too"), None)

    def revise_courses(self, *, with_recoveries: bool = False) -> None:
        """Store what has been learned about the incidents of endpoints since their alarms fired."""
        for incident in list(self.firing.values()):
            is_built_in = incident.name in self._board.built_in and incident.endpoint in self._board.policies
            course = self._board.endpoints.course_of(incident.endpoint) if is_built_in else None
            if course is None:
                continue
            began = self._wall(course.began_s) or incident.began
            if with_recoveries or course.is_partial != incident.is_partial or abs(began - incident.began) > 1:
                recovery = self._wall(course.ended_s) if with_recoveries else None
                self.firing[incident.name] = incident._replace(
                    first_failure=began, recovery=recovery, is_partial=course.is_partial
                )
                self._revise(self.firing[incident.name])

    def _emit(self, fields: Fields, why: str) -> None:
        self._run.emit("alarm", **fields)
        text = f"alarm {fields['name']} {fields['state']}"
        style = "bold red" if fields["state"] == "fired" else "green"
        if fields.get("held"):
            excuse = "is left to the monitor" if self._vantage.leaves_to_others(fields["name"]) else "is silenced"
            text, style = f"{text}, but {excuse}", "yellow"
        self._say(f"{text}: {why}" if why else text, style)

    def _incident_of(self, rule: Rule, why: str, at: float) -> Incident:
        return Incident(rule.zone or "", at, rule.name, self._facts.topic(rule), self._facts.severity(rule), why)

    def _open_incident(self, rule: Rule, incident: Incident) -> None:
        self.firing[rule.name] = incident
        # Customers would later take it for an outage.
        is_planned = self._excuses.is_in_maintenance(incident.endpoint, incident.fired) and self._is_held(rule)
        if not is_planned:
            self._run.backlog.write(partial(self._incidents.add_alarm, incident))

    def _close_incident(self, name: str, began: float | None = None, ended: float | None = None) -> Incident | None:
        self.held.pop(name, None)
        incident = self.firing.pop(name, None)
        if incident is not None:
            first_failure = began or incident.first_failure
            incident = incident._replace(cleared=self._now(), first_failure=first_failure, recovery=ended)
            self._revise(incident)
        return incident

    def _revise(self, incident: Incident) -> None:
        self._run.backlog.write(partial(self._incidents.revise_alarm, incident))

    def _now(self) -> float:
        return self._wall_of(self._now_s())

    def _wall(self, at_s: float | None) -> float | None:
        return None if at_s is None else round(self._wall_of(at_s), 3)

    # Who is paged.

    def _since(self, rule: Rule) -> float:
        """The time of the oldest probe that can have fired an alarm."""
        return self._now() - rule.look_back_s(self._board.windows.length_s) - self._board.grace_s

    def _is_held(self, rule: Rule) -> bool:
        if self._vantage.leaves_to_others(rule.name):
            return True
        if self._facts.is_own(rule) or self._facts.topic(rule) == "data":  # maintenance is when restores happen
            return False
        if rule.selection is not None:
            return bool(self._excuses.quiet_since([rule.selection.source], self._now() - AFTERMATH_S))
        if isinstance(rule, Composite):
            held = sum(name in self.held for name in rule.members)
            return held > 0 and sum(name in self.firing for name in rule.members) - held < rule.count
        scope, excused = self._facts.scope(rule), self._excuses.quiet
        if self._facts.topic(rule) == "availability":
            excused = self._excuses.quiet_since(scope, self._since(rule))
        return explains(excused, scope, rule, self._board.present(rule))

    def _game_day_of(self, rule: Rule) -> str:
        """Lost data is real, whatever has caused it."""
        if self._facts.topic(rule) not in ("availability", "latency"):
            return ""
        if isinstance(rule, Composite):
            causes = [self._game_day_of(self._rules[name]) for name in rule.members if name in self.firing]
            return min(causes, default="")  # empty unless all are practice
        scope = self._facts.scope(rule)
        faults = self._excuses.faults_since(scope, self._since(rule))
        is_practice = explains(faults, scope, rule, None if rule.selection else self._board.present(rule))
        return ", ".join(sorted(set(faults.values()))) if is_practice else ""


def _period(fields: Fields) -> str:
    return f"it lasted {period(fields['began'], fields['ended'])}" if "ended" in fields else ""
