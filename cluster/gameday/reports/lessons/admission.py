"""The chart of the lesson on global admission control: skewed writes against the capacity and an even share of it."""

from __future__ import annotations

from blackstart.system import Chart
from cluster.gameday.checks.admission import table_writes, write_capacity, write_seconds
from reports.judges.system_report import SystemReport


def chart(report: SystemReport) -> Chart:
    plan = report.run.read_plan()
    capacity, seconds = write_capacity(plan), []
    if capacity:
        # The first and the last second are not whole.
        seconds = write_seconds(plan, report.events, table_writes(report.load), report.start_ns)[1:-1]
    lines: dict[str, list[float]] = {
        "sent to the hottest partition": [second.hottest for second in seconds],
        "throttled": [second.throttled for second in seconds],
        "the table's capacity": [capacity for _ in seconds],
        "an even share of it, which falls with each split": [second.even_share for second in seconds],
        "sent to the table": [second.sent for second in seconds],
    }
    middles_s = [second.second + 0.5 for second in seconds]
    series = {name: list(zip(middles_s, values, strict=True)) for name, values in lines.items()}
    return Chart("Write units", series, "a second")
