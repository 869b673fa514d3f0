"""Grades a drill: that its incident was mitigated, and the limits of ``expect.response``."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from functools import partial
from typing import Final

from blackstart._shared.phrases import listed, seconds, span
from reports.judges.alerts.timeline import Watched
from reports.judges.drill.steps import ALERT, CAUSE, MITIGATED, STEPS, ResponseStep, awaited, respite
from reports.rundir import Expectation
from reports.rundir.verdict import Incident

PREFIX: Final = "response."
DATA: Final = f"{PREFIX}data"
HARMLESS: Final = "the fault never hurt the load, so there was nothing to mitigate; choose a target that the load uses"
NEEDLESS: Final = "the harm ended before anybody took a step: only the deployment hurt, and not what it changed"


def grade(limits: Mapping[str, float], incident: Incident | None, watched: Watched | None) -> Iterator[Expectation]:
    yield _graded(MITIGATED, limits.get(MITIGATED.key), incident, watched)
    for step in STEPS:
        if step.key in limits and step != MITIGATED:
            yield _graded(step, limits[step.key], incident, watched)
    if incident is not None and incident.removed_volumes and not incident.lost_writes:
        removal = f"the players removed a volume of {listed(incident.removed_volumes)}"
        why = f"{removal}, and no write of the load shows what was lost with it; give a journey whose data is there"
        yield Expectation(
            name=DATA, expected="the repair loses no data", measured="not known", result="unknown", why=why
        )


def _graded(
    step: ResponseStep, limit_s: float | None, incident: Incident | None, watched: Watched | None
) -> Expectation:
    expected = "before the fault's time is up" if limit_s is None else f"within {span(limit_s)} of the first harm"
    result = partial(Expectation, name=PREFIX + step.key, expected=expected)
    if incident is None:
        return result(measured="not known", result="unknown", why="the fault was never injected")
    if incident.harm_s is None:
        return result(measured="no harm", result="unknown", why=HARMLESS)
    if incident.needed_no_repair:
        return result(measured="no repair", result="unknown", why=NEEDLESS)
    took_s = step.took_s(incident)
    if step == CAUSE and incident.cause_grade == "wrong":
        return result(measured="a wrong cause", result="failed", why="the cause that was named is wrong")
    if took_s is not None and (limit_s is None or took_s <= limit_s):
        return result(measured=seconds(took_s), result="ok")
    measured = "never" if took_s is None else seconds(took_s)
    gap = watched and watched.gap_within(incident.harm_s, incident.harm_s + (limit_s or 0.0))
    if step == ALERT and gap:
        return result(measured="not known", result="unknown", why=gap.text)
    if took_s is not None:
        return result(measured=measured, result="failed", why=f"{step.clause(incident)}, and not {expected}")
    if not (incident.is_over and step.is_measured(incident)):
        return result(measured="not known", result="unknown", why=step.clause(incident))
    if step == ALERT and incident.mitigated_s is not None and incident.mitigated_s < (limit_s or 0.0):
        return result(measured=measured, result="unknown", why="the harm ended before an alert was due, and none came")
    if step == MITIGATED and incident.remains:
        return result(measured="not known", result="unknown", why=respite(incident.remains))
    if step == MITIGATED and (routes := awaited(incident.harmed_routes, incident.unknown_routes)):
        return result(measured=measured, result="failed", why=f"{step.missing}: {routes}")
    return result(measured=measured, result="failed", why=step.missing)
