"""Renders the database's sections of ``report.html``."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import cache
from pathlib import Path

from jinja2 import Environment, FileSystemLoader
from markupsafe import Markup

from blackstart._shared.phrases import capitalised, counted, listed, seconds
from cluster.gameday.reports import chain, elections, partition_chart
from cluster.gameday.reports.admission_chart import admission
from cluster.gameday.reports.deployments import stories
from cluster.gameday.reports.global_table import costs
from cluster.gameday.reports.scrubbed import scrubbed
from reports.judges.checkers.corruption import DamageCounts
from reports.judges.system_report import Sections, SystemReport
from reports.render import layout
from reports.render.charts import Axis
from reports.render.layout import Section
from reports.rundir import Verdict, read_probes
from reports.rundir.nodes import NodeEvent

TEMPLATES = Path(__file__).with_name("templates")


@cache
def _environment() -> Environment:
    return layout.environment().overlay(loader=FileSystemLoader([TEMPLATES, layout.TEMPLATES]))


def _html(template: str, **values: object) -> Markup:
    return Markup(_environment().get_template(f"{template}.html.j2").render(**values))


def render_sections(report: SystemReport, node_events: Sequence[NodeEvent], verdict: Verdict, axis: Axis) -> Sections:
    sections = [
        *_global_table(report),
        *_partitions(report, node_events, axis),
        *_admission(report, verdict, axis),
        *_deployments(report),
        *_leaders(report, verdict),
        *_replacements(verdict),
        *_scrub(report, verdict),
    ]
    return Sections(sections, (TEMPLATES / "partitions.css").read_text(), list(_recovery(verdict, node_events)))


def _recovery(verdict: Verdict, node_events: Sequence[NodeEvent]) -> Iterator[Section]:
    if pictures := chain.pictures(verdict, node_events):
        yield Section("recovery", "Recovery", chain.heading(verdict), _html("recovery", pictures=pictures))


def _global_table(report: SystemReport) -> Iterator[Section]:
    plan = report.run.read_plan()
    if len({node.region for node in plan.nodes if node.az}) < 2:
        return
    table, *regions = costs(plan, report.load, read_probes(report.run.canaries)[0])
    heading, tone = "No client has tried the global table", "unknown"
    if table.lost_s is not None:
        heading = (
            f"The global table lost {seconds(table.lost_s)} of the {table.allowed_s:.0f} s that 99.999 % allows a month"
        )
        tone = "" if table.lost_s <= table.allowed_s else "unknown"
    body = _html("global_table", costs=[table, *regions])
    yield Section("global-table", "Global table", heading, body, tone, always_open=True)


def _partitions(report: SystemReport, node_events: Sequence[NodeEvent], axis: Axis) -> Iterator[Section]:
    chart = partition_chart.chart(report.events, node_events, axis)
    if chart is not None:
        heading = "Partitions were split, moved or throttled"
        yield Section("partitions", "Partitions", heading, _html("partitions", chart=chart), always_open=True)


def _admission(report: SystemReport, verdict: Verdict, axis: Axis) -> Iterator[Section]:
    if found := admission(report.run.read_plan(), verdict.faults, report.events, axis):
        yield Section("gac", "GAC", found.heading, _html("admission", drawing=found.timeline))


def _deployments(report: SystemReport) -> Iterator[Section]:
    deployments = stories(report.events, report.load, report.start_ns)
    if deployments:
        outcomes = [f"{story.last['release']} {story.last['state'].replace('-', ' ')}" for story in deployments]
        body = _html("deployments", deployments=deployments)
        yield Section("deployments", "Deployments", f"Deployments: {listed(outcomes)}", body, always_open=True)


def _leaders(report: SystemReport, verdict: Verdict) -> Iterator[Section]:
    changes = verdict.elections
    if changes is None:
        return
    heading = f"Leaders changed {counted(len(changes), 'time')}"
    if needless := sum(change.needless for change in changes):
        heading += f", {needless} of them without a known cause"
    body = _html(
        "leaders",
        elections=changes,
        elections_by_cause=elections.by_cause(changes),
        cause_of=elections.in_words,
        ranges=report.key_ranges(),
    )
    yield Section("leaders", "Leaders", heading, body)


def _replacements(verdict: Verdict) -> Iterator[Section]:
    if verdict.replacements:
        heading = f"The control plane began to replace {counted(len(verdict.replacements), 'replica')}"
        yield Section("replacements", "Replacements", heading, _html("replacements", replacements=verdict.replacements))


def _scrub(report: SystemReport, verdict: Verdict) -> Iterator[Section]:
    scrub = scrubbed(report.run)
    if scrub is None or not scrub.rows:
        return
    differing = sum(any(cell.tone == "failed" for cell in (*row.cells, row.archive)) for row in scrub.rows)
    heading = f"the last scrub found a difference in {differing or 'none'} of {counted(len(scrub.rows), 'partition')}"
    if repaired := DamageCounts.of(verdict.damage).repaired:
        heading = f"after {counted(repaired, 'repair')}, {heading}"
    yield Section("scrub", "Scrub", capitalised(heading), _html("scrub", scrub=scrub), always_open=bool(differing))
