"""Data for ``review.html.j2``: client impact, alarm accuracy, and recovery of the load."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from reports.judge import Evidence
from reports.metrics import SLOW_S, Second
from reports.review.aftermath import aftermath
from reports.review.alarms import reviewed
from reports.review.impact import impact, worst_first
from reports.rundir import Verdict

WORST_SHOWN = 5
"""Partitions and keys to list."""


def review(evidence: Evidence, verdict: Verdict, seconds: Sequence[Second]) -> dict[str, Any]:
    """Build the incident review's template data: alarms and, given faults and load, client impact and recovery."""
    faults = [fault for fault in verdict.faults if fault.injected_s is not None]
    if not faults or not evidence.load:
        return {"alarms": reviewed(verdict), "impact": None, "aftermath": None}
    since_s = min(fault.injected_s or 0.0 for fault in faults)
    felt = impact(
        evidence.load, evidence.system.partition_of, evidence.start_ns, since_s, has_tables=not evidence.plan.foreign
    )
    return {
        "alarms": reviewed(verdict),
        "impact": felt,
        "partitions": worst_first(felt.partitions),
        "items_hit": worst_first(felt.keys),
        "shown": WORST_SHOWN,
        "slow_ms": SLOW_S * 1000,
        "not_sent": sum(second.skipped for second in seconds[int(since_s) :]),
        "aftermath": aftermath(seconds, faults),
    }
