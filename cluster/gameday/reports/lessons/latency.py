"""The chart of the lesson on predictable latency: median and 99th percentile against throughput, up to saturation."""

from __future__ import annotations

import math

from blackstart.system import Chart
from cluster.gameday.checks.latency import curves
from reports.judges.system_report import SystemReport


def chart(report: SystemReport) -> Chart:
    series = {}
    for curve in curves(report.run, report.load, report.start_ns):
        steps = [step for step in (*curve.below, *curve.saturated[:1]) if math.isfinite(step.p99_ms)]
        series[f"{curve.name}, median"] = [(step.served, step.median_ms) for step in steps]
        series[f"{curve.name}, 99th percentile"] = [(step.served, step.p99_ms) for step in steps]
    return Chart("Latency against throughput", series, "ms", across="requests served a second", logarithmic=True)
