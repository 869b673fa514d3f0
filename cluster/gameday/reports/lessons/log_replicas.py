"""The chart of the lesson on log replicas: the copies of the partitions that lost a replica with a disk."""

from __future__ import annotations

import math
from collections.abc import Sequence

from blackstart.system import Chart
from cluster.gameday.checks.log_replicas import first_loss_s, healings
from cluster.gameday.reports.partitions import RunSpan
from reports.judges.system_report import SystemReport


def chart(report: SystemReport) -> Chart:
    lost_s = first_loss_s(report.events)
    struck = [] if lost_s is None else healings(report.events, lost_s)
    series = {}
    if struck and report.load:
        sent_s = [(operation.invoked_ns - report.start_ns) / 1e9 for operation in report.load]
        shown = RunSpan(min(sent_s), max(sent_s))
        lacking = [span for healing in struck for span in healing.lacking]
        short = [span for healing in struck for span in healing.short]
        series["fewer than three B-trees"] = _steps(lacking, shown)
        series["fewer than three durable copies"] = _steps(short, shown)
    return Chart("Partitions that lack a copy", series)


def _steps(spans: Sequence[RunSpan], shown: RunSpan) -> list[tuple[float, float]]:
    """The corners of a line that counts the spans at each moment."""
    moments_s = {shown.begin, shown.end}
    for edge_s in (edge_s for span in spans for edge_s in span if shown.begin < edge_s < shown.end):
        moments_s |= {math.nextafter(edge_s, -math.inf), edge_s}
    return [(at_s, sum(span.begin <= at_s < span.end for span in spans)) for at_s in sorted(moments_s)]
