"""The ``summary`` event: the headline and the first chart that a system plug-in supplies for the report."""

from __future__ import annotations

import math
from collections.abc import Sequence

from blackstart.errors import PlatformError
from blackstart.system import Chart, Summary
from reports.rundir.events import Event, events_of
from reports.rundir.vocabulary.game_days import ChartFields, SummaryEvent


def summary_fields(summary: Summary) -> SummaryEvent:
    """The fields of the event. Raises :class:`PlatformError` if a plug-in has returned something else."""
    try:
        return {"headline": str(summary.headline), "chart": summary.chart and _chart_fields(summary.chart)}
    except (AttributeError, TypeError, ValueError) as error:
        hint = "Return a blackstart.Summary, whose chart has a list of (time, value) for each line."
        raise PlatformError(f"summary() of the system has returned {summary!r:.80}: {error}", hint=hint) from error


def _chart_fields(chart: Chart) -> ChartFields:
    series = {}
    for name, points in chart.series.items():
        numbers = [(float(wall_s), float(value)) for wall_s, value in points]
        # JSON has no way to write the others.
        series[str(name)] = [point for point in numbers if all(map(math.isfinite, point))]
    return ChartFields(
        title=str(chart.title),
        unit=str(chart.unit),
        across=str(chart.across),
        logarithmic=bool(chart.logarithmic),
        series=series,
    )


def recorded_summary(events: Sequence[Event]) -> Summary:
    """The summary of a run, with its times in seconds of the run; an empty one if the system gave none."""
    event = next((event for event in events_of(SummaryEvent, events)), None)
    if event is None:
        return Summary()
    chart = event["chart"]
    if chart is None:
        return Summary(event["headline"])
    across, logarithmic = chart.get("across", ""), chart.get("logarithmic", False)
    origin = 0.0 if across else event["wall"] - event["t"]
    series = {}
    for name, points in chart["series"].items():
        series[name] = [(position - origin, value) for position, value in points]
    return Summary(event["headline"], Chart(chart["title"], series, chart["unit"], across, logarithmic))
