"""Which skipped checks are worth showing. Most are about one kind of system, and mean nothing to another's owner."""

from __future__ import annotations

from msgspec.structs import replace

from reports.judges.system_report import traits_of
from reports.rundir import CheckResult, Plan, Verdict


def for_display(verdict: Verdict, plan: Plan) -> Verdict:
    """The verdict without the skipped checks that are not about its system. ``verdict.json`` keeps them."""
    if traits_of(plan).has_all_checks:
        return verdict
    checks = [check for check in verdict.checks if check.result != "skipped" or _is_always_shown(check.name)]
    # Every playbook has data.lost by default, even if its load writes nothing.
    expect = [one for one in verdict.expect if one.result != "skipped" or one.name != "data.lost"]
    return replace(verdict, checks=checks, expect=expect)


def _is_always_shown(check: str) -> bool:
    """Whether a check is a plug-in, whose name has a dot, or one of those that only external systems have."""
    return "." in check or check in ("recovered", "load")


def could_apply(check: CheckResult, plan: Plan) -> bool:
    return check.name in plan.checks or bool(check.title) or traits_of(plan).has_all_checks
