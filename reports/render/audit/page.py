"""Renders an audit's result as the web page ``report.html``."""

from __future__ import annotations

from collections.abc import Iterator
from operator import attrgetter
from pathlib import Path
from typing import NamedTuple
from urllib.parse import quote

from blackstart._shared.phrases import capitalised, counted, listed, sentence, span
from blackstart.claims import as_id
from reports.judges.alerts.grading import word_for_telling
from reports.judges.audit import KINDS, Audit, Finding, Outcome
from reports.judges.checkers.workloads.journey import LOST, NEVER_FINISHED
from reports.render import alerts
from reports.render.audit import notes
from reports.render.checks import claims_section
from reports.render.headline import fitting
from reports.render.layout import TEMPLATES, Fact, Link, Opening, Section, Statement, Story, html, list_section, report
from reports.render.overview import overview
from reports.render.reservations import reservations
from reports.render.run import stored_run

COLUMN, ROW, BOX_HEIGHT = 140, 104, 44
ROUTE_COLUMNS_MAX = 6
SHOWN_ELSEWHERE = (notes.ALERTS, notes.DEPENDENCIES, notes.NOT_TESTED, notes.EXCUSED, notes.TIME)
OF_WRITES = ("loss", "unfinished", "duplicate", "late")
"""The kinds of finding that a single write can show."""


class Graph(NamedTuple):
    """The layout of the diagram of an audit's services and the calls between them."""

    width: int
    height: int
    centres: dict[str, tuple[float, float]]
    arrows: list[tuple[str, str, str]]
    """Each with its caller, the service that it calls, and an SVG path."""
    involved: set[str]
    """The services that findings name."""


def page(audit: Audit, directory: Path) -> str:
    new = [finding for finding in audit.findings if not finding.accepted]
    facts = [*_setting(audit), *_results(audit, new), *reservations(audit.claims)]
    opening = Opening("audit", audit.project, audit.verdict, _headline(audit, new), facts, _story(new, directory))
    return report(opening, list(_sections(audit, new)), (TEMPLATES / "audit.css").read_text(encoding="utf-8"))


def _headline(audit: Audit, new: list[Finding]) -> str:
    if new:
        worst = new[0].as_claim().text
        names = [service.name for service in audit.services]
        if len(new) == 1:
            return fitting(worst, names=names)
        return fitting(f"{worst}, and the audit found {counted(len(new) - 1, 'more flaw')}", worst, names=names)
    experiments = counted(len(audit.experiments) + len(audit.alerts), "experiment")
    nothing = "Nothing new" if audit.findings else "Nothing"
    if audit.verdict == "passed":
        return f"{nothing} was found in {experiments}"
    if not audit.experiments and not audit.alerts:
        return "No verdict, because the audit ended before its first experiment"
    if audit.verdict == "invalid":
        gaps = counted(sum(claim.blocks for claim in audit.claims), "thing")
        return f"No verdict: {nothing.lower()} was found in {experiments}, but {gaps} could not be tested"
    return f"No verdict, because the audit was {audit.verdict} after {experiments}"


def _setting(audit: Audit) -> Iterator[Fact]:
    parts = ["A private copy of your Compose project"]
    if audit.services:
        parts[0] += f": {listed([service.name for service in audit.services])}"
    if audit.routes:
        parts.append(counted(len(audit.routes), "route"))
    if audit.journeys:
        parts.append(counted(len(audit.journeys), "journey"))
    yield Fact("Ran on", [Statement(" · ".join([*parts, span(audit.seconds)]))])


def _results(audit: Audit, new: list[Finding]) -> Iterator[Fact]:
    if others := [finding.as_claim().text for finding in new[1:]]:
        yield Fact("Also found", [Statement(sentence("; ".join(others)))], "failed")
    proofs = list(filter(None, map(audit.proof_of, audit.experiments)))
    if proofs and not new:
        yield Fact("Proved", [Statement(sentence("; ".join(proofs)))])
    unnoticed = [outcome.title for outcome in audit.alerts if outcome.is_unnoticed]
    if unnoticed and not any(finding.kind == "unnoticed" for finding in audit.findings):
        text = f"Nobody is {word_for_telling(audit.pages)} in time when {listed(unnoticed)}."
        yield Fact("Not judged", [Statement(text)], "unknown")


def _story(new: list[Finding], directory: Path) -> Story:
    """The worst finding, and the timeline of a play that has shown it."""
    if not new:
        return Story()
    worst = new[0]
    run = stored_run(directory / worst.run) if worst.run else None
    if run is None:
        return Story(worst.what, Link("The evidence", "#findings"))
    text, link = worst.what, Link("That play's report", f"./{quote(worst.run)}/report.html")
    if worst.kind in OF_WRITES and run.violation is not None:
        text += f" {run.violation.sentence}"
        link = Link("The checker's account", f"{link.target}#check-{run.violation.check}")
    return Story(text, link, [overview(run, with_logs=True)])


def _sections(audit: Audit, new: list[Finding]) -> Iterator[Section]:
    if audit.log or audit.run:
        body = html("audit/output", audit=audit)
        yield Section("output", "Output", "The copy did not work, and has printed this", body, "unknown")
    if audit.findings:
        heading = counted(len(new), "finding")
        if accepted := len(audit.findings) - len(new):
            heading += f", and {accepted} accepted"
        body = html("audit/findings", audit=audit, kinds=KINDS)
        yield Section("findings", "Findings", heading, body, "failed" if new else "")
    if audit.experiments:
        yield _experiments(audit)
    if audit.alerts:
        heading, tone = alerts.heading_and_tone((outcome.grade for outcome in audit.alerts), audit.pages)
        body = html("audit/alerts", audit=audit, grades=alerts.grade_words(audit.pages))
        yield Section("alerts", "Your alerts", heading, body, tone)
    lines = dict(notes.notes(audit))
    if audit.services:
        heading = f"{counted(len(audit.services), 'service')}, with {counted(len(audit.dependencies), 'connection')}"
        body = html("audit/graph", audit=audit, graph=_graph(audit), lines=lines.get(notes.DEPENDENCIES, ()))
        yield Section("services", "Services", heading, body)
    for title, sentences in lines.items():
        if title == notes.CONTROLS:
            yield _controls(audit, sentences)
        elif title not in SHOWN_ELSEWHERE:
            yield list_section(as_id(title.lower()), title, title, sentences)
    if audit.times:
        yield _times(audit)
    yield claims_section(audit.claims, [audit.headline])


def _times(audit: Audit) -> Section:
    longest = max(audit.times, key=attrgetter("seconds"))
    heading = f"The audit took {span(audit.seconds)}, of which {span(longest.seconds)} went to {longest.phase}"
    return Section("time", "Time", heading, html("audit/times", audit=audit, longest_s=longest.seconds or 1))


def _controls(audit: Audit, sentences: list[str]) -> Section:
    seen = sum(bool(control.noticed_by) for control in audit.controls)
    heading = f"Journeys noticed {seen} of {counted(len(audit.controls), 'planted loss', 'planted losses')}"
    return list_section("controls", "Controls", heading, sentences, "ok" if seen == len(audit.controls) else "unknown")


def _experiments(audit: Audit) -> Section:
    under_routes = notes.under_routes(audit)
    on_data = [(outcome, *_writes(outcome)) for outcome in audit.experiments if outcome not in under_routes]
    involved = {name for finding in audit.findings for name in finding.experiments}
    with_findings = sum(outcome.name in involved for outcome in audit.experiments)
    heading = f"{with_findings or 'none'} of {counted(len(audit.experiments), 'experiment')} showed a flaw"
    body = html(
        "audit/experiments",
        audit=audit,
        under_routes=under_routes,
        on_data=on_data,
        is_listed=len(audit.routes) > ROUTE_COLUMNS_MAX,
    )
    return Section("experiments", "Experiments", capitalised(heading), body, always_open=True)


def _writes(outcome: Outcome) -> tuple[int, str]:
    """How many of an experiment's writes are not there, and that in words."""
    lost, acknowledged = outcome.journey.get(LOST, 0), outcome.journey.get("acknowledged", 0)
    if outcome.writes is not None:
        lost, acknowledged = outcome.writes.lost, outcome.writes.acknowledged
    if unfinished := outcome.journey.get(NEVER_FINISHED):
        return lost + unfinished, f"{lost} of {acknowledged} lost, {unfinished} never finished"
    if acknowledged:
        return lost, f"{lost} of {acknowledged} lost"
    if outcome.kept:
        return lost, f"kept: {', '.join(outcome.kept)}"
    return lost, "–"


def _graph(audit: Audit) -> Graph:
    tiers: dict[int, list[str]] = {}
    for service in sorted(audit.services, key=lambda service: service.tier):
        tiers.setdefault(service.tier, []).append(service.name)
    width = COLUMN * max([2, *map(len, tiers.values())])
    centres = {}
    for row, names in enumerate(tiers.values()):
        for place, name in enumerate(names):
            centres[name] = (width * (place + 0.5) / len(names), ROW * (row + 0.5))
    arrows = [(caller, called, _arrow(centres[caller], centres[called])) for caller, called in audit.dependencies]
    involved = {name for finding in audit.findings for name in finding.services}
    return Graph(width, ROW * len(tiers), centres, arrows, involved)


def _arrow(caller: tuple[float, float], called: tuple[float, float]) -> str:
    """Within a row, or past one, the arrow bends around the boxes."""
    (from_x, from_y), (to_x, to_y) = caller, called
    half = BOX_HEIGHT / 2
    start = f"M{from_x:g} {from_y + half:g}"
    if to_y == from_y:
        return f"{start} Q{(from_x + to_x) / 2:g} {from_y + 70:g} {to_x:g} {to_y + half:g}"
    if to_y - from_y > ROW:
        swing = COLUMN if to_x >= from_x else -COLUMN
        return f"{start} Q{to_x + swing:g} {(from_y + to_y) / 2:g} {to_x:g} {to_y - half:g}"
    return f"{start} L{to_x:g} {to_y - half:g}"
