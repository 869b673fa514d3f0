"""Measures a drill's incident: its harm, and how long each step of the response took."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from msgspec.structs import replace

from reports.alerts.harm import HarmMeter
from reports.checkers.application_writes import NAME as JOURNEY
from reports.checkers.workloads.journey import LOST, NEVER_FINISHED
from reports.rundir import Event, Operation, Verdict
from reports.rundir.entries import Entry
from reports.rundir.verdict import Incident

LINE_S = 2.0
"""The run has decided by lines of statistics, which begin within a whole second and last for another."""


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

    def step(self, state: str) -> Event | None:
        steps = (event for event in self.events if event.get("event") == "incident")
        return next((event for event in steps if event["state"] == state), None)


def incident_in(sources: Sources, draft: Verdict) -> Incident | None:
    """None if the fault was never injected."""
    injection = next((event for event in sources.events if event.get("state") == "injecting"), None)
    if injection is None:
        return None
    injected_s, zero_wall = injection["t"], injection["wall"] - injection["t"]
    incident = Incident(
        zero_wall=zero_wall,
        is_over=bool(sources.step("mitigated") or sources.step("expired")),
        watches_alerts=draft.alerts is not None or draft.canaries is not None,
        lost_writes=lost_writes(draft),
    )
    harm = sources.step("harm")
    if harm is None:
        return incident
    incident, harm_s = _with_harm(incident, sources, injected_s, harm["since_s"])
    incident = _with_awaited_routes(incident, sources.events)
    entries = _before_the_truth(sources, zero_wall, injected_s)
    acknowledged = [entry for entry in entries if entry.mark == "acknowledged"]
    causes = [entry for entry in entries if entry.mark == "cause-found"]
    alert_s, alert = min(_alerts(draft, injected_s), default=(None, ""))

    def after_harm(moment_s: float) -> float:
        return round(max(0.0, moment_s - harm_s), 3)

    return replace(
        incident,
        alert=alert,
        alert_s=None if alert_s is None else after_harm(alert_s),
        acknowledged_s=after_harm(acknowledged[0].wall - zero_wall) if acknowledged else None,
        # A later diagnosis replaces an earlier one, so that a quick guess gains nothing.
        cause_s=after_harm(causes[-1].wall - zero_wall) if causes else None,
        diagnosis=causes[-1].text if causes else "",
        hints=sum(entry.mark == "hint" for entry in entries),
    )


def _with_harm(incident: Incident, sources: Sources, injected_s: float, seen_s: float) -> tuple[Incident, float]:
    """The run saw the harm by the second, as requests ended. The history says when the first and last were sent."""
    meter = HarmMeter(sources.load, sources.start_ns, injected_s)
    mitigation = sources.step("mitigated")
    until_s = math.inf if mitigation is None else mitigation["since_s"] + 1
    times_s = [each.sent_s for each in meter.sufferers() if each.ended_s >= seen_s and each.sent_s < until_s]
    times_s += [second for second in sources.skipped if seen_s <= second < until_s]
    first_s = min([*times_s, seen_s + LINE_S])
    harm_s = max(injected_s, first_s)  # a request that was under way is hurt from the injection on
    mitigated_s = None if mitigation is None else round(max([*times_s, harm_s]) - harm_s, 3)
    tally = meter.tally(first_s, until_s)
    measured = replace(
        incident,
        harm_s=round(harm_s, 3),
        mitigated_s=mitigated_s,
        sent=tally.requests,
        failed=tally.failed,
        slow=tally.slow,
        unsent=sum(count for second, count in sources.skipped.items() if harm_s - 1 <= second < until_s),
    )
    return measured, harm_s


def _with_awaited_routes(incident: Incident, events: Sequence[Event]) -> Incident:
    awaited = [event for event in events if event.get("event") == "awaited"]
    if not awaited:
        return incident
    return replace(incident, harmed_routes=awaited[-1]["harmed"], unknown_routes=awaited[-1]["unknown"])


def _before_the_truth(sources: Sources, zero_wall: float, injected_s: float) -> list[Entry]:
    """The entries that count: those from the injection until a reveal or the run's end shows the fault."""
    ends_s = [event["t"] for event in sources.events if event.get("event") == "run" and event["state"] == "end"]
    ends_s += [entry.wall - zero_wall for entry in sources.entries if entry.mark == "reveal"]
    return [entry for entry in sources.entries if injected_s <= entry.wall - zero_wall < min(ends_s, default=math.inf)]


def _alerts(draft: Verdict, injected_s: float) -> list[tuple[float, str]]:
    """When each of the user's alerts that page, and each alarm of the canaries, has fired for this fault."""
    fired = [(alarm.fired_s, alarm.name) for alarm in draft.alarms if alarm.fired_s >= injected_s]
    for grade in draft.alerts.faults if draft.alerts else ():
        fired += [
            (alert.paged_s, alert.name) for alert in grade.alerts if alert.fired_s is not None and not alert.muted
        ]
    return fired


def lost_writes(verdict: Verdict) -> int | None:
    """The acknowledged writes that are gone; None if no check knows."""
    checks = [check for check in verdict.checks if check.result in ("ok", "failed")]
    counts = [check.found for check in checks if check.name == "durability"]
    for check in checks:
        if check.name == JOURNEY:
            counts.append(check.counts.get(LOST, 0) + check.counts.get(NEVER_FINISHED, 0))
    return sum(counts) if counts else None
