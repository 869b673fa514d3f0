"""The chart of the lesson on the zone shift: the load's errors, and when a zone was left."""

from __future__ import annotations

from collections import Counter

from blackstart.system import Chart
from cluster.gameday.checks.zone_shift import error_times, shifts_in
from reports.judges.system_report import SystemReport

STEP_S = 2


def chart(report: SystemReport) -> Chart:
    sent = Counter(int((operation.invoked_ns - report.start_ns) / 1e9 // STEP_S) for operation in report.load)
    failed = Counter(int(at_s // STEP_S) for at_s in error_times(report.load, report.start_ns))
    steps = sorted(sent)[1:-1]  # the first and the last are not whole
    series = {"requests that failed": [((step + 0.5) * STEP_S, failed[step] / STEP_S) for step in steps]}
    for shift in shifts_in(report.events) if steps else ():
        span_s = (shift.begin_s, min(shift.end_s, (steps[-1] + 1) * STEP_S))
        series[f"zone {min(shift.zones)} is left, from {shift.begin_s:.0f} s"] = [(at_s, 0.0) for at_s in span_s]
    return Chart("Customers' errors", series, "a second")
