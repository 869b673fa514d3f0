"""The report's sections for a review: what clients felt, whether the load recovered, and whether alarms were right."""

from __future__ import annotations

from collections.abc import Iterator

from blackstart._shared.phrases import capitalised, counted, every
from reports.judges.harm.course import State
from reports.judges.harm.history import requests_by_route
from reports.judges.metrics import SLOW_S
from reports.judges.review.aftermath import aftermath
from reports.judges.review.alarms import reviewed
from reports.judges.review.impact import impact, worst_first
from reports.render.layout import Section, html
from reports.render.run import ReportedRun

WORST_SHOWN = 5
"""Partitions and keys to list."""
AFTERMATHS = {
    State.HEALTHY: ("The load recovered after the last fault", "ok"),
    State.HARMED: ("The load was still harmed when it ended", "unknown"),
    State.UNKNOWN: ("It is not known whether the load recovered", ""),
}
"""The heading and the tone of each state."""


def sections(run: ReportedRun) -> Iterator[Section]:
    if run.injected and run.evidence.load:
        yield _impact(run)
        yield _aftermath(run)
    yield from _alarms(run)


def _impact(run: ReportedRun) -> Section:
    evidence = run.evidence
    since_s = min(fault.injected_s or 0.0 for fault in run.injected)
    felt = impact(
        evidence.load, evidence.system.partition_of, evidence.start_ns, since_s, has_tables=run.traits.has_partitions
    )
    failed, slow = counted(felt.total.failed, run.noun), counted(felt.total.slow, "was", "were")
    body = html(
        "sections/impact",
        run=run,
        impact=felt,
        partitions=worst_first(felt.partitions),
        keys=worst_first(felt.keys),
        ranges=evidence.system.key_ranges(),
        shown=WORST_SHOWN,
        slow_ms=SLOW_S * 1000,
        not_sent=sum(second.skipped for second in run.seconds[int(since_s) :]),
    )
    return Section("impact", "Client impact", f"Since the first fault, {failed} failed and {slow} slow", body)


def _aftermath(run: ReportedRun) -> Section:
    evidence = run.evidence
    result = aftermath(requests_by_route(evidence.load, evidence.start_ns), evidence.skipped, run.injected)
    heading, tone = AFTERMATHS[result.state]
    body = html("sections/aftermath", aftermath=result, slow_ms=SLOW_S * 1000)
    return Section("aftermath", "Aftermath", heading, body, tone)


def _alarms(run: ReportedRun) -> Iterator[Section]:
    alarms = reviewed(run.verdict)
    if not alarms:
        return
    results = [alarm.result for alarm in alarms]
    total = counted(len(alarms), "alarm")
    heading, tone = capitalised(every(len(alarms), "alarm was", "alarms were")) + " right", "ok"
    if "failed" in results:
        heading, tone = f"{results.count('failed')} of {total} did not behave as expected", "failed"
    elif results.count("ok") < len(alarms):
        heading, tone = f"{len(alarms) - results.count('ok')} of {total} fired unexpectedly, or could not be judged", ""
    yield Section("alarms", "Alarms", heading, html("sections/alarms", alarms=alarms), tone)
