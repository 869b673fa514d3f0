"""The verdict on a game day's results, without a run directory."""

from reports.judges.run_claims import decided
from reports.rundir import Verdict

RANK = {"failed": 0, "invalid": 1, "aborted": 1, "interrupted": 1, "passed": 2}
"""Orders the words from worst to best."""


def verdict_on(plan, reason="", **results):
    return decided(Verdict(verdict="invalid", **results), plan, reason)
