"""The chart of the lesson on checksums: what became of damaged messages, and the wrong values that clients got."""

from __future__ import annotations

from bisect import bisect_right

from blackstart.system import Chart
from cluster.gameday.checks.checksums import damaged_messages, wrong_values
from reports.judges.system_report import SystemReport


def chart(report: SystemReport) -> Chart:
    caught, unnoticed = damaged_messages(report.run)
    wrong_s = sorted((operation.ended_ns - report.start_ns) / 1e9 for operation in wrong_values(report.load))
    moments_s = {
        "damaged messages that went unnoticed": [event["t"] for event in unnoticed],
        "wrong values that the load got": wrong_s,
        "damaged messages that a checksum caught": [event["t"] for event in caught],
    }
    seconds = sorted({(operation.invoked_ns - report.start_ns) // 10**9 + 1 for operation in report.load})
    series = {}
    for name, times_s in moments_s.items():
        series[name] = [(second, bisect_right(times_s, second)) for second in seconds]
    return Chart("Damage so far", series)
