"""Finds the times of a run's violations: when a wrong answer was given, or a lost write acknowledged."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterable

from reports.rundir import Finding, Verdict


def violation_times(verdict: Verdict, check_name: str | None = None) -> list[float]:
    """The times of the operations that failed checks name, or one of them, in seconds of the run and in order.

    A write of an earlier run has none.
    """
    failed = [check for check in verdict.checks if check.result == "failed" and check_name in (None, check.name)]
    times = [_time_of(finding) for check in failed for finding in check.findings]
    return sorted(time_s for time_s in times if time_s is not None and time_s >= 0)


def _time_of(finding: Finding) -> float | None:
    """An anomaly among several operations is complete with the last."""
    operations = finding.get("operations")
    involved = operations if isinstance(operations, list) else [finding]
    times = [operation["invoked_s"] for operation in involved if operation.get("invoked_s") is not None]
    return max(times, default=None)


def answered_at(check_name: str, finding: Finding) -> float | None:
    """When a client got the wrong answer, or the acknowledgement of a write that was lost."""
    involved = [finding]
    if check_name == "linearizability":  # any of them may be the wrong one, and all were right until the last
        involved += finding.get("related", ())
    ends_s: list[float] = [operation["ended_s"] for operation in involved if operation.get("ended_s") is not None]
    return max(ends_s, default=_time_of(finding))


def by_time(check_name: str, findings: Iterable[Finding]) -> list[Finding]:
    """The earliest first, and those without a time last."""
    return sorted(findings, key=lambda finding: answered_at(check_name, finding) or math.inf)


def times_of(check_name: str, findings: Iterable[Finding]) -> list[tuple[float, int]]:
    return tally(answered_at(check_name, finding) for finding in findings)


def tally(times_s: Iterable[float | None]) -> list[tuple[float, int]]:
    """How many of the times fall into each tenth of a second, in order."""
    # A write of an earlier run stands at the beginning.
    counts = Counter(round(max(0.0, time_s), 1) for time_s in times_s if time_s is not None)
    return sorted(counts.items())
