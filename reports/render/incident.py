"""Builds the report's part on a drill: response times, the team's diagnosis beside the real fault, and a timeline."""

from __future__ import annotations

from collections.abc import Iterator

from blackstart._shared.phrases import capitalised, counted, sentence, span
from reports.judges.drill import summary
from reports.judges.drill.expectations import PREFIX
from reports.judges.drill.steps import GRADE_WORDS, MITIGATED, STEPS, impact
from reports.judges.drill.timeline import zone_at
from reports.render.headline import clauses, fitting
from reports.render.layout import Fact, Section, Statement, Tile, html
from reports.render.run import ReportedRun

TONES = {"ok": "good", "failed": "bad"}


def headline(run: ReportedRun) -> str:
    """Empty unless the run is a drill that has passed or failed after some harm."""
    incident = run.verdict.incident
    if incident is None or incident.harm_s is None or run.verdict.verdict not in ("passed", "failed"):
        return ""
    outcome = MITIGATED.clause(incident)
    failure = next(iter(clauses(run.verdict.claims, "refuted")), outcome)
    if failure.startswith(outcome):
        return fitting(failure)
    conjunction = "and" if incident.mitigated_s is None else "but"
    return fitting(f"{outcome}, {conjunction} {failure}", failure)


def facts(run: ReportedRun) -> Iterator[Fact]:
    if run.account is None:
        return
    incident = run.account.incident
    yield Fact("The fault", [Statement(run.account.truth().sentence)])
    if incident.harm_s is None:
        return
    diagnosis = f"“{incident.diagnosis}”" if incident.diagnosis else "None was written down in time."
    if incident.diagnosis:
        diagnosis += f" {sentence(GRADE_WORDS[incident.cause_grade])}"
    if incident.hints:
        diagnosis += f" The facilitator gave {counted(incident.hints, 'hint')}."
    yield Fact("Diagnosis", [Statement(diagnosis)])
    yield Fact("Repair", [Statement(summary.ending(run.account))])
    yield Fact("Impact", [Statement(sentence(impact(incident)))])


def tiles(run: ReportedRun) -> Iterator[Tile]:
    incident = run.verdict.incident
    if incident is None:
        return
    results = {result.name: result for result in run.verdict.expect}
    for step in STEPS:
        took_s, result = step.took_s(incident), results.get(PREFIX + step.key)
        figure = "–" if took_s is None else span(took_s)
        if result is None:
            yield Tile(step.title, figure, "from the first harm")
        else:
            yield Tile(step.title, figure, f"expected {result.expected}", TONES.get(result.result, "plain"))
    if incident.lost_writes is None:
        yield Tile("Acknowledged writes lost", "?", "not known")
    else:
        yield Tile(
            "Acknowledged writes lost", f"{incident.lost_writes:,}", "", "bad" if incident.lost_writes else "good"
        )
    if incident.late_writes:
        yield Tile("Writes late", f"{incident.late_writes:,}", "")
    if incident.unfinished_writes:
        yield Tile("Writes never finished", f"{incident.unfinished_writes:,}", "", "bad")


def section(run: ReportedRun) -> Iterator[Section]:
    account = run.account
    if account is None:
        return
    heading = "The fault never hurt the load"
    if account.incident.harm_s is not None:
        heading = capitalised(MITIGATED.clause(account.incident))
    body = html("sections/incident", account=account, zone=zone_at(account.incident.zero_wall))
    yield Section("incident", "Incident", heading, body, always_open=True)
