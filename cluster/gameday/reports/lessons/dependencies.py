"""The chart of constant work: MemDS does as many look-ups as there are requests, whatever the routers have cached."""

from __future__ import annotations

from collections import Counter

from blackstart.system import Chart
from cluster.gameday.checks import dependencies
from reports.judges.system_report import SystemReport
from reports.rundir import read_node_events, read_probes


def chart(report: SystemReport) -> Chart:
    run, window_s = report.run, dependencies.WINDOW_S
    sent_s = [(operation.invoked_ns - report.start_ns) / 1e9 for operation in report.load]
    sent_s += [probe.boot - run.start_boot_s for probe in read_probes(run.canaries)[0]]
    requests = Counter(int(at_s // window_s) for at_s in sent_s)
    lookups = dependencies.lookups_by_window(read_node_events(run.nodes, ("lookups",), run.start_boot_s))
    # The first and the last window are not whole, and MemDS reports its last counts too late.
    last = max(requests, default=0) - dependencies.TOLD_WITHIN_S / window_s
    windows = [window for window in sorted(requests)[1:] if window < last]
    series = {}
    for name, counts in (("look-ups at MemDS", lookups), ("requests of the load and the canaries", requests)):
        series[name] = [((window + 0.5) * window_s, counts.get(window, 0) / window_s) for window in windows]
    return Chart("Requests and look-ups", series, "a second")
