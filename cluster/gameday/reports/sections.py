"""Renders the database's sections of ``report.html``."""

from __future__ import annotations

from collections.abc import Sequence
from functools import cache
from pathlib import Path

from jinja2 import Environment, FileSystemLoader

from cluster.gameday.reports import elections, partition_chart
from cluster.gameday.reports.deployments import stories
from cluster.gameday.reports.scrubbed import scrubbed
from reports.render import page
from reports.render.charts import Axis
from reports.rundir import Event, Verdict
from reports.system_report import Sections, SystemReport

TEMPLATES = Path(__file__).with_name("templates")


@cache
def _environment() -> Environment:
    return page.environment().overlay(loader=FileSystemLoader(TEMPLATES))


def _render(template: str, **values: object) -> str:
    return _environment().get_template(f"{template}.html.j2").render(**values)


def render_sections(report: SystemReport, node_events: Sequence[Event], verdict: Verdict, axis: Axis) -> Sections:
    chart = _render("partitions", partition_chart=partition_chart.chart(report.events, node_events, axis))
    deployments = _render("deployments", deployments=stories(report.events, report.load, report.start_ns))
    leaders = _render(
        "leaders",
        verdict=verdict,
        elections=verdict.elections,
        elections_by_cause=elections.by_cause(verdict.elections or ()),
        cause_of=elections.in_words,
        ranges=report.key_ranges(),
    )
    return Sections(
        after_timeline=chart + deployments,
        after_faults=leaders,
        after_checks=_render("scrub", scrub=scrubbed(report.run)),
        style=(TEMPLATES / "partitions.css").read_text(),
    )
