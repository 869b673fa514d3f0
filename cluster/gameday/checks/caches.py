"""The lesson that caches must not be bimodal [P22 §6.6]: when all routers start cold, the load on MemDS stays flat.

MemDS's own counts decide. Its *warm load* is the mean over the seconds before the first router goes down.
"""

from __future__ import annotations

import math
from statistics import fmean

from blackstart._shared.phrases import every, listed
from cluster.gameday.checks.dependencies import TOLD_WITHIN_S, WINDOW_S, lookups_by_window
from reports.judges.checkers.evidence import Check, History, conclude
from reports.judges.metrics import fault_records, is_good, load_operations
from reports.rundir import CheckResult, Finding, RunDir, read_events, read_node_events

NAME = "caches"
WARM_WINDOWS = 3
RISE_MAX = 1.5
"""As a multiple of the warm load. Arrivals are random, and clients' requests bunch up behind a router that is away."""


def check(run: RunDir, history: History) -> CheckResult:
    routers = {node.name for node in run.read_plan().nodes if node.role == "router"}
    faults = fault_records(read_events(run.events)[0])
    began_s = min((f.injected_s for f in faults if f.injected_s is not None and routers & set(f.targets)), default=None)
    if began_s is None:
        return CheckResult(name=NAME, result="unknown", why="no router had a fault")
    rates, first = lookup_rates(run), int(began_s // WINDOW_S)
    warm_rate = fmean(rates.get(window, 0.0) for window in range(first - WARM_WINDOWS, first))
    if not warm_rate:
        return CheckResult(name=NAME, result="unknown", why="MemDS left no record of its load before the first fault")
    cold = {window: rates.get(window, 0.0) for window in range(first, last_told_window(history) + 1)}
    peak, peak_window = max(((rate, window) for window, rate in cold.items()), default=(0.0, first))
    findings: list[Finding] = []
    if peak > RISE_MAX * warm_rate:
        what = f"the load on MemDS leapt from {warm_rate:.1f} to {peak:.0f} look-ups a second"
        findings.append({"what": what, "invoked_s": max(began_s, peak_window * WINDOW_S)})
    return conclude(
        NAME,
        history,
        len(cold),
        findings,
        unsure=_doubt(run, history, routers, began_s, rates),
        fine=f"{every(len(routers), 'router')} started cold, and the load on MemDS stayed flat: "
        f"{warm_rate:.0f} look-ups a second before, at most {peak:.0f} after",
        bad=lambda _: findings[0]["what"],
    )


def lookup_rates(run: RunDir) -> dict[int, float]:
    """The look-ups a second at all MemDS nodes, by window."""
    counts = lookups_by_window(read_node_events(run.nodes, ("lookups",), run.start_boot_s))
    return {window: count / WINDOW_S for window, count in counts.items()}


def last_told_window(history: History) -> int:
    """The last whole window of the load for which every MemDS node has had the time to report."""
    ended_ns = max((operation.invoked_ns for operation in load_operations(history.operations)), default=0)
    return math.floor(((ended_ns - history.start_ns) / 1e9 - TOLD_WITHIN_S) / WINDOW_S) - 1


def _doubt(run: RunDir, history: History, routers: set[str], since_s: float, rates: dict[int, float]) -> str:
    """Why the judged windows do not show every router's cold start under load."""
    last = last_told_window(history)
    starts = read_node_events(run.nodes, ("ready",), run.start_boot_s)
    restarted = {event["node"] for event in starts if since_s < event["t"] < last * WINDOW_S}
    if still_warm := routers - restarted:
        return f"{listed(sorted(still_warm))} did not start again while MemDS's load was recorded"
    served = filter(is_good, load_operations(history.operations))
    if not any((operation.invoked_ns - history.start_ns) / 1e9 // WINDOW_S == last for operation in served):
        return "no request was served once all routers had started again"
    if not rates.get(last):
        return "MemDS's record of its load ends too early"
    return ""


CHECK = Check(
    check,
    title="Cold caches add no load",
    meaning=f"Every router started cold, and MemDS's load never rose above {RISE_MAX:g} times the usual.",
    failure="the load on MemDS leapt",
)
