"""Measures a drill's incident: its harm, and how long each step of the response took."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from msgspec.structs import replace

from reports.judges.alerts.harm import HarmMeter
from reports.judges.checkers.application_writes import BY_REPAIR
from reports.judges.checkers.application_writes import NAME as JOURNEY
from reports.judges.drill import marks
from reports.judges.drill.player_steps import steps_in
from reports.judges.drill.repair import has_ended_by_itself
from reports.judges.harm.history import route_of
from reports.judges.harm.work import is_work
from reports.judges.lost_writes import known_lost, late_in, unfinished_in
from reports.rundir import Event, Operation, Verdict
from reports.rundir.entries import Entry
from reports.rundir.events import events_of
from reports.rundir.verdict import Incident
from reports.rundir.vocabulary.drills import AwaitedEvent, IncidentEvent, IncidentState, LobbyEvent, RemainsEvent
from reports.rundir.vocabulary.game_days import LoadEvent

ENDINGS: tuple[IncidentState, ...] = ("mitigated", "expired", "called-off")
"""The states of the event ``incident`` after which it is over."""
LINE_S = 2.0
"""The run has decided by lines of statistics, which begin within a whole second and last for another."""
ROUNDING_S = 0.002


@dataclass(frozen=True)
class Sources:
    """The evidence from which a drill's incident is measured.

    ``skipped`` has the arrivals that were never sent, by the second of the run.
    """

    events: Sequence[Event]
    entries: Sequence[Entry]
    load: Sequence[Operation]
    skipped: Mapping[int, int]
    start_ns: int

    def step(self, state: IncidentState) -> IncidentEvent | None:
        steps = events_of(IncidentEvent, self.events)
        return next((event for event in steps if event["state"] == state), None)

    def meter(self, injected_s: float) -> HarmMeter:
        """It leaves out the routes that fail anyway, and its baseline what the players have broken before the fault."""
        baseline = self.step("baseline")
        since_ns = 0 if baseline is None else self.start_ns + round(baseline["since_s"] * 1e9)
        left_out = {route for event in events_of(LobbyEvent, self.events) for route in event.get("left_out", ())}
        load = [one for one in self.load if one.intended_ns >= since_ns and route_of(one) not in left_out]
        return HarmMeter(load, self.start_ns, injected_s)


def incident_in(sources: Sources, draft: Verdict) -> Incident | None:
    """None if the fault was never injected."""
    injection = marks.injection_in(sources.events)
    if injection is None:
        return None
    injected_s, zero_wall = injection["t"], injection["wall"] - injection["t"]
    incident = Incident(
        zero_wall=zero_wall,
        is_over=any(map(sources.step, ENDINGS)),
        watches_alerts=draft.alerts is not None or draft.canaries is not None,
        late_writes=late_in(draft.checks),
        unfinished_writes=unfinished_in(draft.checks),
        lost_writes=known_lost(draft.checks),
        lost_by_repair_s=_lost_by_repair_s(draft),
        removed_volumes=sorted({step.service for step in steps_in(sources.events) if step.kind == "volume-removed"}),
    )
    harm = sources.step("harm")
    if harm is None:
        return incident
    incident, harm_s = _with_harm(incident, sources, injected_s, harm["since_s"])
    incident = _with_awaited_routes(incident, sources.events)
    if remains := [event["what"] for event in events_of(RemainsEvent, sources.events)]:
        incident = replace(incident, remains=remains[-1])
    if incident.mitigated_s is None:
        incident = replace(incident, waiting_writes=_waiting_at_the_end(sources.events, incident.harmed_routes))
    else:
        by_itself = has_ended_by_itself(injection.get("fault_kind", ""), steps_in(sources.events), injection["wall"])
        incident = replace(incident, needed_no_repair=by_itself)
    entries = marks.counting(sources.entries, sources.events)
    acknowledged = [entry for entry in entries if entry.mark == "acknowledged"]
    alert_s, alert = min(_alerts(draft, injected_s), default=(None, ""))

    def after_harm(moment_s: float) -> float:
        return round(max(0.0, moment_s - harm_s), 3)

    if diagnosis := marks.diagnosis_in(entries):
        named, grade = diagnosis
        incident = replace(
            incident, cause_s=after_harm(named.wall - zero_wall), diagnosis=named.text, cause_grade=grade
        )
    return replace(
        incident,
        alert=alert,
        alert_s=None if alert_s is None else after_harm(alert_s),
        acknowledged_s=after_harm(acknowledged[0].wall - zero_wall) if acknowledged else None,
        hints=sum(entry.mark == "hint" for entry in entries),
    )


def _with_harm(incident: Incident, sources: Sources, injected_s: float, seen_s: float) -> tuple[Incident, float]:
    """The run saw the harm by the second, as requests ended. The history says when the first and last were sent."""
    meter = sources.meter(injected_s)
    mitigation = sources.step("mitigated")
    until_s = math.inf if mitigation is None else mitigation["since_s"] + 1
    times_s = [each.sent_s for each in meter.sufferers() if each.ended_s >= seen_s and each.sent_s < until_s]
    times_s += [second for second in sources.skipped if seen_s <= second < until_s]
    first_s = min([*times_s, seen_s + LINE_S])
    harm_s = max(injected_s, first_s)  # a request that was under way is hurt from the injection on
    mitigated_s = None if mitigation is None else round(max([*times_s, harm_s]) - harm_s, 3)
    # Exactly until the last one that suffered, or a total outage would seem to have spared some requests.
    last_s = until_s if mitigated_s is None else harm_s + mitigated_s + ROUNDING_S
    routes = meter.by_route(first_s, last_s)
    # Overdue work is no request. The journeys' check says which end each of those writes has had.
    requested = [impact for impact in routes if not is_work(impact.route)]
    measured = replace(
        incident,
        harm_s=round(harm_s, 3),
        mitigated_s=mitigated_s,
        sent=sum(impact.sent for impact in requested),
        failed=sum(impact.failed for impact in requested),
        slow=sum(impact.slow for impact in requested),
        routes=routes,
        unsent=sum(count for second, count in sources.skipped.items() if harm_s - 1 <= second < until_s),
    )
    return measured, harm_s


def _with_awaited_routes(incident: Incident, events: Sequence[Event]) -> Incident:
    awaited = events_of(AwaitedEvent, events)
    if not awaited:
        return incident
    return replace(incident, harmed_routes=awaited[-1]["harmed"], unknown_routes=awaited[-1]["unknown"])


def _waiting_at_the_end(events: Sequence[Event], harmed_routes: Sequence[str]) -> int:
    end_s = max(event["t"] for event in events_of(IncidentEvent, events))
    seconds = [event for event in events_of(LoadEvent, events) if event["t"] <= end_s]
    by_zone = {second.get("az"): second.get("backlogs", {}) for second in seconds}
    return sum(backlogs[route][0] for backlogs in by_zone.values() for route in harmed_routes if route in backlogs)


def _lost_by_repair_s(verdict: Verdict) -> tuple[float, float] | None:
    findings = (finding for check in verdict.checks if check.name == JOURNEY for finding in check.findings)
    for finding in findings:
        if BY_REPAIR in finding:
            last_there_s, next_kept_s = finding[BY_REPAIR]
            return last_there_s, next_kept_s
    return None


def _alerts(draft: Verdict, injected_s: float) -> list[tuple[float, str]]:
    """When each of the user's alerts that page, and each alarm of the canaries, has fired for this fault."""
    fired = [(alarm.fired_s, alarm.name) for alarm in draft.alarms if alarm.fired_s >= injected_s]
    for grade in draft.alerts.faults if draft.alerts else ():
        fired += [
            (alert.paged_s, alert.name) for alert in grade.alerts if alert.fired_s is not None and not alert.muted
        ]
    return fired
