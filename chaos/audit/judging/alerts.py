"""Adds what an experiment shows of the project's own alerts to the audit's result. Pure."""

from __future__ import annotations

from typing import Final

from chaos.audit.judging.observation import Observation
from chaos.audit.planning.series import Experiment
from reports.judges.audit import AlertOutcome, Audit, Finding, Untested
from reports.rundir.verdict import AlertGrade

REMEDY: Final = (
    "Alert on what users meet: errors and latency at the front, or a probe from outside, and on absent() series."
)


def add_grade(result: Audit, experiment: Experiment, seen: Observation, *, is_required: bool) -> Finding | None:
    """Add how the alerts did in an experiment. If they are required, harm that none notices is a finding."""
    grade = seen.alerts.faults[0] if seen.alerts and seen.alerts.faults else None
    if seen.trouble or grade is None or grade.grade == "unknown":
        why = f"{experiment.name} proved nothing: {seen.trouble or (grade.text if grade else 'no alerts were read')}"
        result.untested.append(Untested(f"untested:{experiment.name}", why, blocks=is_required))
        return None
    outcome = AlertOutcome(name=experiment.name, title=experiment.title, run=seen.run, grade=grade)
    outcome.is_late = grade.grade == "pending" and _soonest_s(grade) > result.alert_within_s
    result.alerts.append(outcome)
    if not (is_required and outcome.is_unnoticed):
        return None
    finding = Finding(
        id=f"unnoticed:{experiment.service}:{experiment.fault}",
        kind="unnoticed",
        what=outcome.sentence,
        affected=[],
        experiments=[experiment.name],
        run=seen.run,
        playbook="",
        targets="",
        detail="\n".join(grade.reasons),
        seen=1,
        plays=1,
        remedy=REMEDY,
    )
    result.add(finding)
    return finding


def _soonest_s(grade: AlertGrade) -> float:
    """How long after the harm began the first of the alerts that stayed pending would have fired."""
    harm = grade.harm
    lasting = [alert for alert in grade.alerts if not alert.muted and not alert.has_lapsed(harm.ended_s or 0.0)]
    return min((alert.would_fire_s or 0.0 for alert in lasting), default=0.0) - (harm.began_s or 0.0)
