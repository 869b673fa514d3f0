"""The headline and the first chart of a game day that is about one of DynamoDB's lessons.

A playbook says which lesson by asking for its check (:mod:`cluster.gameday.checks`), whose result is the headline.
Each module here draws one lesson's chart from the same evidence, whether the check has passed or not.
"""

from __future__ import annotations

from blackstart.system import Summary
from cluster.gameday.reports.lessons import (
    admission,
    caches,
    checksums,
    dependencies,
    latency,
    log_replicas,
    zone_shift,
)
from reports.judges.system_report import SystemReport
from reports.rundir import Verdict

CHARTS = {
    "admission": admission.chart,
    "caches": caches.chart,
    "checksums": checksums.chart,
    "latency": latency.chart,
    "log_replicas": log_replicas.chart,
    "zone_shift": zone_shift.chart,
    "dependencies": dependencies.chart,
}
"""By check. ``dependencies`` is last, since a playbook may ask for it beside its lesson."""


def summary(report: SystemReport, verdict: Verdict) -> Summary:
    results = {check.name: check for check in verdict.checks if check.result != "skipped"}
    for name, chart in CHARTS.items():
        if name in results:
            return Summary(results[name].why, chart(report))
    return Summary()
