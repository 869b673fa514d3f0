"""When the violations of a run happened."""

from __future__ import annotations

from reports.rundir import Finding, Verdict


def violation_times(verdict: Verdict, check_name: str | None = None) -> list[float]:
    """The times of the operations that failed checks name, or one of them, in seconds of the run and in order."""
    failed = [check for check in verdict.checks if check.result == "failed" and check_name in (None, check.name)]
    times = [_time_of(finding) for check in failed for finding in check.findings]
    return sorted(time_s for time_s in times if time_s is not None)


def _time_of(finding: Finding) -> float | None:
    """An anomaly among several operations is complete with the last."""
    operations = finding.get("operations")
    involved = operations if isinstance(operations, list) else [finding]
    times = [operation["invoked_s"] for operation in involved if operation.get("invoked_s") is not None]
    return max(times, default=None)
