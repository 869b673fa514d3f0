"""The chart of the lesson on caches: the load on MemDS while routers start cold, and the requests that they refuse."""

from __future__ import annotations

from collections import Counter
from http import HTTPStatus

from blackstart.system import Chart
from cluster.gameday.checks.caches import last_told_window, lookup_rates
from cluster.gameday.checks.dependencies import WINDOW_S
from reports.judges.checkers.evidence import History
from reports.judges.system_report import SystemReport
from reports.rundir import read_node_events

SIZED = "memds-sized"
"""The event of a MemDS node that has limited its look-ups. Only a seeded bug does that."""


def chart(report: SystemReport) -> Chart:
    sent: Counter[int] = Counter()
    refused: Counter[int] = Counter()
    for operation in report.load:
        window = int((operation.invoked_ns - report.start_ns) / 1e9 // WINDOW_S)
        sent[window] += 1
        refused[window] += operation.status == HTTPStatus.SERVICE_UNAVAILABLE
    last = last_told_window(History(report.load, start_ns=report.start_ns))
    middles_s = {window: (window + 0.5) * WINDOW_S for window in sorted(sent)[1:] if window <= last}
    rates = lookup_rates(report.run)
    series = {
        "look-ups at MemDS": [(at_s, rates.get(window, 0.0)) for window, at_s in middles_s.items()],
        "requests that routers refused": [(at_s, refused[window] / WINDOW_S) for window, at_s in middles_s.items()],
    }
    sized = read_node_events(report.run.nodes, (SIZED,), report.run.start_boot_s)
    if sized and middles_s:
        limit, warm = (sum(event[field] for event in sized) for field in ("limit", "warm"))
        name = f"MemDS is sized for {limit:.0f} a second, {limit / warm:.0f} times its warm load"
        series[name] = [(sized[-1]["t"], limit), (max(middles_s.values()), limit)]
    return Chart("The load on MemDS", series, "a second")
